import { findExtraFieldProblem, type GrantKind } from '@waiter/services'
import { z } from 'zod'

export const ENTRIES_MAX = 1_000

const patterns = (syntax: RegExp, what: string) =>
  z
    .array(z.string().min(1).max(320).regex(syntax, `${what}; it may contain {user} and end with *`))
    .max(ENTRIES_MAX)
    .optional()

const names = patterns(/^(?:[\w./-]|\{user\})*\*?$/, 'a name')
const grants = {
  'service-accounts': names,
  secrets: names,
  'config-maps': names,
  'volume-claims': names,
  'csi-drivers': names,
  tolerations: names,
  'priority-classes': names,
  'runtime-classes': names,
  labels: names,
  annotations: names,
} satisfies Record<GrantKind, unknown>

const rule = z.strictObject({
  users: z.array(z.string().min(1).max(256)).min(1).max(ENTRIES_MAX),
  namespaces: patterns(/^(?:[a-z0-9-]|\{user\})*(?:[a-z0-9*]|\{user\})$/, 'a namespace'),
  ...grants,
})

export const kubernetesAccess = z
  .array(rule)
  .max(ENTRIES_MAX)
  .default([])
  .describe('[Rules](pods.md#access-rules) that grant users namespaces, service accounts, secrets and more.')

/** A namespace name, which must be a DNS label. */
export const kubernetesName = z
  .string()
  .regex(/^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/, 'lower-case letters, digits and dashes, at most 63')

export const objectNamespaces = z
  .array(kubernetesName)
  .max(ENTRIES_MAX)
  .default([])
  .describe('The namespaces whose [`WaiterToken` objects](../guides/kubernetes-objects.md) become tokens.')

/** The content of the `access-file`. */
export const accessFileContent = z
  .strictObject({ access: kubernetesAccess, 'object-namespaces': objectNamespaces })
  .transform(file => ({ access: file.access, objectNamespaces: file['object-namespaces'] }))

const extraPodField = z.string().superRefine((field, context) => {
  const message = findExtraFieldProblem(field)
  if (message !== undefined) context.addIssue({ code: 'custom', message })
})

export const extraPodFields = z
  .array(extraPodField)
  .max(ENTRIES_MAX)
  .default([])
  .describe('[Further fields](pods.md#allow-more-fields) that every `pod-template` may have.')
