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
  .describe(
    '[Rules](../guides/kubernetes-pods.md#access-rules) that grant users namespaces, service accounts, secrets and more.',
  )

const extraPodField = z.string().superRefine((field, context) => {
  const message = findExtraFieldProblem(field)
  if (message !== undefined) context.addIssue({ code: 'custom', message })
})

export const extraPodFields = z
  .array(extraPodField)
  .max(ENTRIES_MAX)
  .default([])
  .describe('[Further fields](../guides/kubernetes-pods.md#allow-more-fields) that every `pod-template` may have.')
