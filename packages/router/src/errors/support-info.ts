/** The fields that a support link may use as variables. */
export const SUPPORT_FIELDS = [
  'cid',
  'host',
  'instance-id',
  'message',
  'principal',
  'request-method',
  'service-id',
  'service-owner',
  'status',
  'timestamp',
  'title',
  'uri',
  'waiter-token',
] as const

export type SupportField = (typeof SUPPORT_FIELDS)[number]

/** A configured link in the footer of the error page. */
export interface SupportInfo extends SupportLink {
  /** Maps each `{name}` placeholder in the link to a field of the error. */
  readonly variables?: Readonly<Record<string, SupportField>> | undefined
  /** If set, the link is shown only for errors of these classes. */
  readonly 'error-classes'?: readonly string[] | undefined
}

/** A support link with its placeholders filled in. */
export interface SupportLink {
  readonly label: string
  readonly link: { readonly type: string; readonly value: string }
}

/**
 * Builds the support links for an error. Unknown values become empty, and known ones are percent-encoded, so that a
 * request cannot change where a link leads.
 */
export function supportLinksFor(
  entries: readonly SupportInfo[],
  errorClass: string | undefined,
  fields: Readonly<Partial<Record<SupportField, string | number | null | undefined>>>,
): readonly SupportLink[] {
  return entries
    .filter(entry => entry['error-classes'] === undefined || entry['error-classes'].includes(errorClass ?? ''))
    .map(({ label, link, variables = {} }) => ({
      label,
      link: { ...link, value: fill(link.value, variables, fields) },
    }))
}

function fill(
  template: string,
  variables: Readonly<Record<string, SupportField>>,
  fields: Readonly<Partial<Record<SupportField, string | number | null | undefined>>>,
): string {
  return template.replaceAll(/\{([\w-]{1,64})\}/g, (written, name: string) => {
    const field = Object.hasOwn(variables, name) ? variables[name] : undefined
    if (field === undefined) return written
    return encodeURIComponent(String(fields[field] ?? '').toWellFormed())
  })
}
