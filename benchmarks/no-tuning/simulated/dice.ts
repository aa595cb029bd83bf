import { createPrng, type Prng } from '@waiter/base'

/** Draws the parameters of a case. */
export class Dice {
  readonly #prng: Prng

  constructor(seed: number) {
    this.#prng = createPrng(seed)
  }

  /** Returns a number whose logarithm is evenly distributed. */
  between(low: number, high: number): number {
    return Number((low * (high / low) ** this.#prng.next()).toPrecision(2))
  }

  oneOf<const Value>(...values: Value[]): Value {
    return values[this.#prng.below(values.length)]!
  }

  chance(share: number): boolean {
    return this.#prng.next() < share
  }
}
