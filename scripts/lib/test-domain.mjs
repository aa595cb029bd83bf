// Replaces `async-hook-domain` in the bundle of tap. That package tracks each promise until it is collected, which takes
// up to half of a simulation's time. Here the promise, timer or socket itself refers to its test.
import { createHook, executionAsyncResource } from 'node:async_hooks'

const DOMAIN = Symbol('domain')
/** The domains whose tests have not ended. */
const open = new Set()

createHook({
  init(_id, _type, _triggerId, resource) {
    resource[DOMAIN] = executionAsyncResource()[DOMAIN]
  },
}).enable()

process.on('uncaughtException', (error, origin) => {
  let domain = executionAsyncResource()[DOMAIN]
  while (domain !== undefined && !open.has(domain)) domain = domain.parent
  if (domain === undefined) throw error
  process.exitCode = 1
  domain.onerror(error, origin)
})

/** Gets the uncaught errors of everything that the current asynchronous context starts. */
export class Domain {
  constructor(onerror) {
    const resource = executionAsyncResource()
    this.onerror = onerror
    this.parent = resource[DOMAIN]
    resource[DOMAIN] = this
    open.add(this)
  }

  destroy() {
    open.delete(this)
  }
}
