import { readFileSync } from 'node:fs'
import { attempt } from '@waiter/base'
import type { ObjectReconcilerOptions } from './object-reconciler.ts'
import type { ObjectTokens } from './object-tokens.ts'

const OWN_NAMESPACE_FILE = '/var/run/secrets/kubernetes.io/serviceaccount/namespace'

/** Returns the namespace of Waiter's own pod, or undefined if Waiter does not run in one. */
export function readOwnNamespace(): string | undefined {
  return attempt(() => readFileSync(OWN_NAMESPACE_FILE, 'utf8').trim())
}

/** Starts the reconciler as soon as a namespace is listed, or may be selected. Until then, objects cost nothing. */
export function keepObjects(
  options: Omit<ObjectReconcilerOptions, 'tokens'>,
  openTokens: () => Promise<ObjectTokens>,
): void {
  const { policy, signal, log } = options
  let isStarted = false
  const run = async (): Promise<void> => {
    const [{ ObjectReconciler }, tokens] = await Promise.all([import('./object-reconciler.ts'), openTokens()])
    await new ObjectReconciler({ ...options, tokens }).run()
  }
  const review = (): void => {
    for (const namespace of policy.refusedNamespaces)
      log.error(
        { namespace },
        "objects are not read from Waiter's own namespace, from the default namespace of services, or from dns-namespace",
      )
    if (isStarted || (policy.get().objectNamespaces.length === 0 && options.isNamespaceGone === undefined)) return
    isStarted = true
    run().catch(error => {
      if (!signal.aborted) log.error({ err: error }, 'the reconciler of objects has stopped')
    })
  }
  policy.onChange(review)
  review()
}
