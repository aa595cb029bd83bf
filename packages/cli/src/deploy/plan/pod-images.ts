// Compares what a build needs with what the default images on Kubernetes have.

import { APP_FILE, choosePodPython, type Plan } from '@waiter/buildpack'
import { DEFAULT_PYTHON, findLanguage, RELEASE_IMAGE } from '@waiter/services'
import { cliError } from '../../errors.ts'
import { type Json, objectOf, textOf } from '../../http/waiter-api.ts'
import { inherit } from '../cluster-settings.ts'
import type { FolderDeployment } from '../deployment.ts'
import { openSource } from '../folder/open-source.ts'

const KEY = 'build-tools'
const ADD_KEY = `write in ${APP_FILE}: ${KEY}: true`
/** The runtimes of detected builds that no default image has. */
const ABSENT_RUNTIME = /^(?:Bun|Apache.*)/
/** Requirements without a condition that come from Git, or of which PyPI has no wheel for Linux. */
const NEEDS_TOOLS = /^(?:(psycopg2|mysqlclient)(?![\w.-])[^;@\n]*|(?:-e +|[\w.-]+ *@ *)?git\+[^;\n]*)$/im

/**
 * Gives a token on Kubernetes `build-tools`, and chooses its Python.
 *
 * @throws WaiterError if the build is sure to fail in its image
 */
export function fitToPodImages(target: FolderDeployment): Plan {
  const { plan, project, draft, settings, hints } = target
  if (plan.build === undefined) return plan
  const body = inherit(draft, settings)
  const platform = findKubernetes(body, settings)
  if (platform === undefined || (body['image'] ?? platform['default-image'])) return plan
  const language = findLanguage(`${plan.script ?? plan.build}\n${body['cmd']}`)
  const wish = language === 'python' ? choosePodPython(openSource(project)) : undefined
  const fitted = { ...plan, python: wish?.version }
  const isOfficial =
    platform['release-image'] === RELEASE_IMAGE && !objectOf(platform, 'language-images')[language ?? '']
  if (!isOfficial) return fitted
  const hasTools = body[KEY] !== false
  const lack = explainAbsentRuntime(plan) ?? (hasTools ? undefined : explainAbsentTools(target, body))
  if (lack !== undefined) throw cliError('refused', lack)
  if (wish !== undefined && wish.version !== DEFAULT_PYTHON && !(hasTools && wish.version)) {
    const remedy = wish.version ? ADD_KEY : `set image in ${APP_FILE}`
    hints.tell(
      `${wish.file} asks for Python ${wish.versions}, but the pods get ${DEFAULT_PYTHON}. To change that, ${remedy}`,
    )
  }
  return { ...fitted, defaults: { ...plan.defaults, [KEY]: true } }
}

/** Returns the `kubernetes` settings of the platform of a token without an image, if it is of that kind. */
export function findKubernetes(body: Json, settings: Json): Json | undefined {
  const scheduler = objectOf(settings, 'scheduler-config')
  const platforms = objectOf(scheduler, 'platforms')
  const names = Object.keys(platforms)
  const name =
    [textOf(body, 'scheduler'), textOf(scheduler, 'default-platform')].find(one => names.includes(one)) ?? names[0]
  const platform = name === undefined ? scheduler : objectOf(platforms, name)
  return platform['kind'] === 'kubernetes' ? objectOf(platform, 'kubernetes') : undefined
}

function explainAbsentRuntime({ runtimes = [] }: Plan): string | undefined {
  const [absent] = runtimes.flatMap(runtime => ABSENT_RUNTIME.exec(runtime) ?? [])
  return (
    absent &&
    `This project needs ${absent}, which the default images on Kubernetes lack. Set image in ${APP_FILE} to an image that has it.`
  )
}

function explainAbsentTools({ plan, project }: FolderDeployment, body: Json): string | undefined {
  const { build, buildSecrets = [] } = project.file
  // The user's own build may install the tools.
  if (build !== undefined || !plan.build?.includes('pip install -r requirements.txt')) return undefined
  const requirements = openSource(project).read('requirements.txt')
  const variables = [...Object.keys(objectOf(body, 'env')), ...buildSecrets]
  const mayHaveOwnWheels = /^\s*-(?!e |-hash)/m.test(requirements) || variables.some(name => name.startsWith('PIP_'))
  const found = mayHaveOwnWheels ? null : NEEDS_TOOLS.exec(requirements)
  if (found === null) return undefined
  const need = found[1] === undefined ? 'Git' : `a compiler for ${found[1]}`
  return `requirements.txt needs ${need}, which the token's slim Python image lacks. To get the full image, ${ADD_KEY}`
}
