import { Refusal } from '../mesos/http.ts'

/**
 * The app fields that the fake Marathon accepts, with their defaults. Others are rejected, so that a misspelt one fails
 * a test.
 */
const DEFAULTS = {
  id: '',
  cmd: undefined as string | undefined,
  args: undefined as readonly string[] | undefined,
  user: undefined as string | undefined,
  instances: 1,
  cpus: 1,
  mem: 128,
  env: {} as Readonly<Record<string, string>>,
  fetch: [] as readonly { readonly uri: string; readonly extract?: boolean; readonly destPath?: string }[],
  labels: {} as Readonly<Record<string, string>>,
  portDefinitions: [{ port: 0 }] as readonly { readonly port: number }[],
  backoffSeconds: 1,
  backoffFactor: 1.15,
  maxLaunchDelaySeconds: 300,
  taskKillGracePeriodSeconds: 3,
  unreachableStrategy: { inactiveAfterSeconds: 0, expungeAfterSeconds: 0 },
}

export type AppDefinition = Readonly<typeof DEFAULTS>

/** Creates an error in Marathon's JSON format. */
export function refuse(status: number, message: string, more: object = {}): Refusal {
  return new Refusal(status, JSON.stringify({ message, ...more }), { 'content-type': 'application/json' })
}

/** Applies the defaults and the rules of Marathon's API specification. */
export function readAppDefinition(body: object): AppDefinition {
  const app = { ...DEFAULTS, ...body }
  const isCount = (value: number): boolean => Number.isInteger(value) && value >= 0
  const areTexts = (map: object): boolean => Object.values(map).every(value => typeof value === 'string')
  const rules = {
    ...Object.fromEntries(Object.keys(body).map(key => [key, key in DEFAULTS])),
    id: /^(?:\/[a-z0-9](?:[a-z0-9.-]*[a-z0-9])?)+$/.test(app.id),
    cmd: (app.cmd === undefined) !== (app.args === undefined),
    instances: isCount(app.instances),
    cpus: app.cpus >= 0.001,
    env: areTexts(app.env),
    labels: areTexts(app.labels),
    backoffFactor: app.backoffFactor >= 1,
    taskKillGracePeriodSeconds: isCount(app.taskKillGracePeriodSeconds),
    unreachableStrategy: app.unreachableStrategy.inactiveAfterSeconds <= app.unreachableStrategy.expungeAfterSeconds,
  }
  const details = Object.entries(rules).flatMap(([key, holds]) =>
    holds ? [] : { path: `/${key}`, errors: ['is not valid'] },
  )
  if (details.length > 0) throw refuse(422, 'Object is not valid', { details })
  return app
}
