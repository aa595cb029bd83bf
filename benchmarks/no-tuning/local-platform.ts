import { startWaiter } from '@waiter/testkit'
import { LOOPBACK } from './listen.ts'
import type { Platform } from './platform.ts'

/** Gives each run a new Waiter, whose instances are processes. */
export function createLocalPlatform(nodes: number): Platform {
  return {
    generatorHost: LOOPBACK,
    async open({ census }) {
      const waiter = await startWaiter({ args: ['--nodes', String(nodes)] })
      return {
        url: waiter.url,
        token: 'no-tuning',
        routers: waiter.ports.map(port => ({ host: LOOPBACK, port })),
        instanceHost: LOOPBACK,
        nodePath: process.execPath,
        describe: cmd => ({ cmd }),
        listLives: () => census.lives,
        readTerm: async () => findHighestTerm(waiter.log()),
        readLog: async () => waiter.log(),
        [Symbol.asyncDispose]: () => waiter[Symbol.asyncDispose](),
      }
    },
  }
}

function findHighestTerm(log: string): number {
  return [...log.matchAll(/"term":(\d+)/g)].reduce((highest, found) => Math.max(highest, Number(found[1])), 0)
}
