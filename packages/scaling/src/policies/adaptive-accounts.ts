/** Each instance but the first has an account. It earns the waiting that it prevents, and pays for its running time. */
import { clamp } from './decision.ts'

/** All costs are in instance-seconds. */
export interface Costs {
  /** The cost of one request waiting for one second. */
  readonly price: number
  /** The cost of starting an instance: its start time plus its wear. */
  readonly start: number
  /** The cost of starting an instance while a request waits for it. No account holds more than this. */
  readonly coldStart: number
}

/** Balances in instance-seconds, from the second instance on. Empty accounts at the end are not stored. */
export type Accounts = readonly number[]

/** No service has more instances, so a flood of requests opens no more accounts. */
export const INSTANCES_MAX = 2_000
/** A smaller difference of balances is a rounding error. */
export const BALANCE_TOLERANCE = 1e-6

export function costsOf(price: number, wear: number, startSeconds: number): Costs {
  const start = startSeconds + wear
  return { price, start, coldStart: start + price * startSeconds }
}

/** Instances are numbered from 1, in the order in which requests fill them. */
export function balanceOf(accounts: Accounts, instance: number): number {
  return instance >= 2 && instance - 2 < accounts.length ? accounts[instance - 2]! : 0
}

/** Whether one of the first `instances` has a balance. */
export function hasCredit(accounts: Accounts, instances: number): boolean {
  return accounts.some((balance, index) => balance > 0 && index + 2 <= instances)
}

/** What an account gains per second while `load` requests are outstanding. */
export function incomeOf(instance: number, load: number, slots: number, costs: Costs): number {
  return costs.price * clamp(0, slots, load - (instance - 1) * slots) - 1
}

/** Books `seconds` at a constant load. Instances that do not run earn what they would have earned. */
export function settle(accounts: Accounts, load: number, seconds: number, slots: number, costs: Costs): number[] {
  const last = clamp(accounts.length + 1, INSTANCES_MAX, Math.ceil(load / slots))
  const next = accounts.slice()
  for (let instance = 2; instance <= last; instance++) {
    const balance = balanceOf(accounts, instance) + seconds * incomeOf(instance, load, slots, costs)
    next[instance - 2] = balance < BALANCE_TOLERANCE ? 0 : Math.min(costs.coldStart, balance)
  }
  trim(next)
  return next
}

function trim(accounts: number[]): void {
  while (accounts.length > 0 && accounts[accounts.length - 1] === 0) accounts.pop()
}

/** The instances after the first `lasting` ones keep what they had `before`. They earn their start, and then nothing. */
export function limitEarnings(
  accounts: number[],
  before: Accounts,
  lasting: number,
  started: number,
  costs: Costs,
): void {
  for (let instance = lasting + 1; instance - 2 < accounts.length; instance++) {
    const limit = Math.max(instance > started ? costs.start : 0, balanceOf(before, instance))
    accounts[instance - 2] = Math.min(accounts[instance - 2]!, limit)
  }
}

/** A lasting instance begins with credit for at least a start. Any other pays for its start. */
export function bookStart(accounts: number[], instance: number, isLasting: boolean, costs: Costs): void {
  while (accounts.length < instance - 1) accounts.push(0)
  const balance = Math.max(accounts[instance - 2]!, costs.start)
  accounts[instance - 2] = isLasting ? balance : balance - costs.start
}

/** Empties the accounts that would not last for `seconds` without load. */
export function forfeit(accounts: number[], seconds: number): void {
  for (let index = 0; index < accounts.length; index++) if (accounts[index]! < seconds) accounts[index] = 0
  trim(accounts)
}
