/** Runs pieces of work one after the other. */
export class SerialQueue {
  #end: Promise<void> = Promise.resolve()

  add<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = this.#end.then(work)
    const forget = (): void => undefined
    this.#end = result.then(forget, forget)
    return result
  }
}
