import { nameSome, quoteWord } from '@waiter/base'
import type { Entitlements } from '../access/entitlements.ts'
import type { ServicesConfig } from '../config.ts'
import type { TokenRecord } from '../model/token.ts'
import { refuseCallee } from '../request/authorize-link.ts'
import { pickParameters } from '../request/discover-service.ts'
import { findHeldTokens, HELD_TOKENS_MAX, type SkipReason } from '../rollout/wakes.ts'
import { listLinks, listWoken, readTarget } from '../tokens/token-links.ts'
import { findUnattendedProblems } from './validate-token-body.ts'

const NAMES_SHOWN_MAX = 3
const WHY: Readonly<Record<Exclude<SkipReason, 'linked'> | 'incomplete', string>> = {
  missing: 'no token has that name',
  maintenance: 'maintenance is on',
  'other-owner': 'the owner is another user',
  'too-many': `a token wakes at most ${HELD_TOKENS_MAX} others`,
  incomplete: 'a start without a request needs a run-as-user and all required parameters',
}

export interface WakeLookup {
  readonly findLive: (name: string) => TokenRecord | undefined
  /** Absent if the state of services is unknown. */
  readonly isFailing?: ((name: string) => boolean) | undefined
  readonly config: ServicesConfig
  readonly entitlements: Entitlements
}

/** Returns a sentence for each link that is refused, and for each reason why listed tokens do not wake with a root. */
export function warnOfWakes(
  root: string,
  { findLive, isFailing, config, entitlements }: WakeLookup,
): readonly string[] {
  const record = findLive(root)
  if (record === undefined || listWoken(record).length === 0) return []
  const { held, skipped, unconfirmed } = findHeldTokens(root, findLive, entitlements)
  const isIncomplete = (name: string): boolean =>
    findLive(name) !== undefined && findUnattendedProblems('wakes', pickParameters(findLive(name)!), config).length > 0
  const left = [
    ...[...skipped].flatMap(([name, reason]) => (reason === 'linked' ? [] : [[name, reason] as const])),
    ...[...held].filter(isIncomplete).map(name => [name, 'incomplete'] as const),
  ]
  const failing = [...held].filter(name => isFailing?.(name))
  const askToConfirm = (name: string): string => {
    const token = findLive(name) === undefined ? readTarget(name).callee : name
    const { wakes = [], owner } = findLive(token)!
    const [what, flag] =
      wakes.length > 0
        ? [
            `The list in wakes of ${token} comes from a former owner, so it wakes nothing`,
            `--wakes ${quoteWord(wakes.join(','))}`,
          ]
        : [
            `The list in links of ${token} comes from a former owner, so its calls are refused`,
            `--owner ${quoteWord(owner)}`,
          ]
    return `${what}. The owner can confirm it with \`waiter update ${quoteWord(token)} ${flag}\`.`
  }
  const refused = listLinks(record).flatMap(({ variable, target }) => {
    const reason = refuseCallee(target, record.owner, { findLive, config, entitlements })
    return reason === undefined ? [] : `The link ${variable} to ${target} is refused, because ${reason}.`
  })
  return [
    ...refused,
    ...unconfirmed.slice(0, NAMES_SHOWN_MAX).map(askToConfirm),
    ...(failing.length === 0
      ? []
      : [`It wakes ${nameSome(failing, NAMES_SHOWN_MAX)}, which ${failing.length === 1 ? 'is' : 'are'} failing.`]),
    ...[...Map.groupBy(left, ([, reason]) => reason)].map(([reason, entries]) => {
      const names = entries.map(([name]) => name)
      return `It does not wake ${nameSome(names, NAMES_SHOWN_MAX)}, because ${WHY[reason]}.`
    }),
  ]
}
