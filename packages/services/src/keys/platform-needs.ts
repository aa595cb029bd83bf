import type { ServiceDescription } from '../description/description.ts'
import type { BaseEntry } from './key-entry.ts'
import { findKey, PARAMETERS, type ParameterName, type TokenKey } from './key-table.ts'
import { SYSTEM_ENTRIES } from './system-entries.ts'

const DEMANDING = PARAMETERS.filter(({ platforms }) => platforms !== undefined && !platforms.isIgnoredElsewhere)

/** Returns true if a key has its effect on platforms of this kind. */
export function worksOn(name: ParameterName | 'secrets-id', kind: string): boolean {
  return hasKind(name === 'secrets-id' ? SYSTEM_ENTRIES[name] : findKey(name), kind)
}

export function hasKind(entry: Pick<BaseEntry, 'platforms'> | undefined, kind: string): boolean {
  return entry?.platforms?.kinds.some(one => one === kind) ?? true
}

/** Lists the parameters that a description uses, and that some platforms refuse. 0 and false use nothing. */
export function listDemanding(description: ServiceDescription): readonly TokenKey<ParameterName>[] {
  return DEMANDING.filter(({ name }) => Boolean(description[name]))
}

/** Lists the parameters of a description for which a platform of this kind must refuse the service. */
export function listUnsupported(description: ServiceDescription, kind: string): readonly ParameterName[] {
  return listDemanding(description).flatMap(key => (hasKind(key, kind) ? [] : [key.name]))
}
