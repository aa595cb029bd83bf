import type { Plan } from '@waiter/buildpack'
import type { JsonObject } from '@waiter/documents'
import type { FolderDeployment } from '../../src/deploy/deployment.ts'
import { readProject } from '../../src/deploy/folder/read-project.ts'
import { Hints } from '../../src/deploy/hints.ts'
import { composeToken, RULES } from '../../src/deploy/keys/compose-token.ts'
import type { CommonFacts } from '../../src/deploy/keys/rule.ts'
import { planFolder } from './plans.ts'

/** The operator of this cluster has made the choices that `waiter deploy` would otherwise add to every token. */
export const FACTS: CommonFacts = {
  token: 'shop',
  user: 'al',
  routerUrl: 'http://localhost',
  members: [],
  settings: { 'service-description-defaults': { 'own-paths': true, 'scaling-policy': 'waiter' } },
  stored: {},
  fileKeys: {},
  flagKeys: {},
}

/** The rules without the one that stops for the owner's choice, so that a test sees the keys that it asks about. */
const ACCEPTING = RULES.filter(({ name }) => name !== 'same instances')

type Input = Partial<CommonFacts> & { readonly port?: number }
export type BodyInput = Input & { readonly plan: Plan }

/** Composes the token of a folder, without its `release` and `version`. */
export function composeBody({ port, ...input }: BodyInput): JsonObject {
  const built = port === undefined ? undefined : { version: '1', reference: 'r', port }
  const {
    release: _,
    version: __,
    ...body
  } = composeToken({ ...FACTS, kind: 'folder', built, ...input }, ACCEPTING).body
  return body
}

export function composeImageBody({ version, port, ...input }: Input & Record<'image' | 'version', string>): JsonObject {
  return composeToken({ ...FACTS, kind: 'image', built: { version, reference: input.image, port }, ...input }).body
}

/** Returns the deployment of a folder before its plan is fitted. It has only those members of a target that `more` adds. */
export async function draftFolder(directory: string, more: object): Promise<FolderDeployment> {
  const [project, plan] = [await readProject(directory, '.'), await planFolder(directory)]
  const facts = { ...FACTS, kind: 'folder', project, plan, fileKeys: project.file.keys, ...more } as const
  const hints = new Hints((more as Partial<FolderDeployment>).tell ?? (() => undefined))
  return { ...facts, hints, draft: composeToken(facts).body } as FolderDeployment
}
