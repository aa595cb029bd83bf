/** The workers or the connections of an instance. Those who find none free wait in the order of their arrival. */
export class Places {
  #free
  #waiting = []

  constructor(count = Infinity) {
    this.#free = count
  }

  async hold(work) {
    if (this.#free > 0) this.#free -= 1
    else await new Promise(resolve => this.#waiting.push(resolve))
    try {
      await work()
    } finally {
      if (this.#waiting.length > 0) this.#waiting.shift()()
      else this.#free += 1
    }
  }
}
