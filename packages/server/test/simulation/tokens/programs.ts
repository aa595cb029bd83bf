import type { ServiceDefinition } from '@waiter/services'

/** A `good` program answers 200, a `failing` one answers 500, and a `broken` one exits before it is healthy. */
export type Behaviour = 'good' | 'failing' | 'broken'

/** The program of one version of a token. Its `cmd` spells it out, so that hosts and checks can tell what runs. */
export interface Program {
  readonly token: string
  readonly version: string
  readonly behaviour: Behaviour
}

export function commandOf({ token, version, behaviour }: Program): string {
  return `${token} ${version} ${behaviour}`
}

export function programOf({ effective }: ServiceDefinition): Program {
  const [token = '', version = '', behaviour] = String(effective.cmd).split(' ')
  return { token, version, behaviour: behaviour as Behaviour }
}
