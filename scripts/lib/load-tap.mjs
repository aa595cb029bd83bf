import asyncHooks from 'node:async_hooks'
import { syncBuiltinESMExports } from 'node:module'

/**
 * Loads tap without its tracking of promises, which takes up to a fifth of the CPU time of asynchronous tests. tap
 * tracks them only to know which test has caused an uncaught error. Here, an error of unknown origin fails the test that
 * is running, or the process if none is. `node FILE` runs a file with the tracking.
 */
export async function loadTap() {
  const { createHook } = asyncHooks
  replaceCreateHook(callbacks => createHook({ ...callbacks, trackPromises: false }))
  const { default: root } = await import('tap')
  replaceCreateHook(createHook)

  const failProcess = root.hookDomain.onerror
  root.hookDomain.onerror = (error, type) => {
    const test = findRunning(root)
    if (test === root) failProcess(error, type)
    else test.hookDomain.onerror(error, type)
  }
  return root
}

function replaceCreateHook(createHook) {
  asyncHooks.createHook = createHook
  syncBuiltinESMExports()
}

/** Returns the innermost test that has begun and not ended. */
function findRunning(test) {
  const subtest = [...(test.activeSubtests ?? [])].find(({ started, results }) => started && !results)
  return subtest === undefined ? test : findRunning(subtest)
}
