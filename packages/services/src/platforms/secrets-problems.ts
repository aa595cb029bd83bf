import type { ServicesConfig } from '../config.ts'
import { findPrivateProblems } from '../description/private-service.ts'
import type { PreviousToken } from '../model/token.ts'
import { worksOn } from './capabilities.ts'
import { findPlatform } from './find-platform.ts'

/** Explains why a platform of the kind Mesos or Marathon gets no secrets. */
export function explainNoSecrets(platform: string): string {
  return `Secrets are not available on the platform ${platform}, because Mesos and Marathon show the variables of tasks in their APIs.`
}

/** Returns a sentence for each reason why a token cannot have secrets. */
export function findSecretsProblems(token: PreviousToken, config: ServicesConfig): readonly string[] {
  const { name, kind } = findPlatform(token, config)
  const refusals = worksOn('token-secrets', kind) ? [] : [explainNoSecrets(name)]
  return [...findPrivateProblems('secrets', token, config), ...refusals]
}
