import { STEP_STATES, SYMPTOMS } from '@waiter/services'
import { z } from 'zod'
import { startedForSchema } from './ping.ts'
import { addressSchema, versionStatusSchema } from './tags.ts'

// These schemas only describe responses, so they are built when `/openapi.json` is first read.

const texts = () => z.array(z.string())
const maybeText = () => z.string().nullable()
const written = () => ({ etag: z.string(), version: maybeText() })
const failure = () => ({ advice: maybeText(), output: texts() })
const remedy = () => ({
  remedy: maybeText().meta({ description: 'The setting or action that removes the cause.' }),
  command: maybeText().meta({ description: 'A command that applies the remedy, or shows more.' }),
})
const occurrences = (shape: z.ZodRawShape) =>
  z.array(z.strictObject({ time: z.string(), 'service-id': z.string(), version: z.string(), ...shape }))

const deployment = () => ({
  ...written(),
  state: z.enum(['idle', 'starting', 'probation', 'serving', 'withdrawn', 'failed', 'blocked']),
  reason: z.string(),
  instead: maybeText().meta({ description: 'The version that gets the requests in its place.' }),
  'awaits-job': z.literal(true).optional().describe('Present while the job of a single instance is awaited.'),
})

const finding = () => z.strictObject({ cause: z.string(), reason: z.string(), ...remedy() })

const call = () =>
  z.strictObject({
    caller: z.string(),
    callee: z.string(),
    tag: maybeText(),
    'caller-versions': texts(),
    'callee-versions': texts(),
    requests: z.int(),
    errors: z.int(),
    wait: finding().optional(),
  })

const certificate = () =>
  z.strictObject({
    name: z.string(),
    state: z.enum(['valid', 'pending', 'failing', 'renewal-failing', 'file', 'skipped']),
    reason: z.string(),
    error: maybeText().meta({ description: 'The type of the problem, such as `rateLimited`.' }),
    expires: maybeText(),
    'next-attempt': maybeText().meta({ description: 'The time of the next try, or of the planned renewal.' }),
    url: maybeText(),
  })

const scheduleEntry = () =>
  z.strictObject({
    cron: z.string(),
    'time-zone': z.string(),
    call: maybeText().meta({ description: 'The method and the path. Null for a window.' }),
    instances: z.int().nullable(),
    next: maybeText(),
    until: maybeText().meta({ description: 'The end of the window, while it is open.' }),
    last: z
      .strictObject({
        time: z.string(),
        state: z.enum(['pending', 'running', 'answered', 'failed', 'unknown']),
        status: z.int().nullable(),
        'took-ms': z.int().nullable(),
        reason: maybeText(),
      })
      .nullable(),
    skipped: z.strictObject({ time: z.string(), reason: z.string() }).nullable(),
  })

const temporaryFiles = () =>
  z.strictObject({
    places: z.array(
      z.strictObject({
        path: maybeText().meta({ description: 'The entry for `keep`.' }),
        files: texts(),
        holds: z.enum(['database', 'store']).optional(),
        when: z.enum(['serving', 'start', 'each-start']).optional().describe('When the files were written.'),
      }),
    ),
    message: z.string(),
    command: maybeText(),
  })

const takenCopies = () => z.array(z.strictObject({ path: z.string(), copy: z.string(), newest: z.boolean() }))

export const temporaryFilesSchema: z.ZodType = z.lazy(() =>
  z.strictObject({
    notice: temporaryFiles().nullable(),
    unchecked: z.int().meta({ description: 'The number of instances whose hosts have not answered in time.' }),
    taken: takenCopies().optional().describe('The paths that the token has kept so far, each with its first copy.'),
    unkept: z.array(z.string()).optional().describe('The paths that the token has stopped keeping in the last week.'),
    stores: temporaryFiles()
      .shape.places.optional()
      .describe('The databases and stores in paths that Waiter chose to keep.'),
    'start-paths': texts().optional().describe('The paths that Waiter chose to keep, and that only starts write.'),
    conflicts: texts().optional().describe('The files that both the release and the application have changed.'),
    choice: z
      .strictObject({
        used: z.boolean().describe('False if no first copy was made since the choice.'),
        taken: takenCopies(),
      })
      .optional(),
  }),
)

const row = () =>
  z.strictObject({
    name: z.string(),
    kind: z.enum(['token', 'service']),
    url: maybeText(),
    owner: z.string(),
    state: z.enum(['idle', 'starting', 'running', 'failing']),
    since: maybeText(),
    'needs-attention': z.boolean(),
    reason: z.string(),
    degraded: z.boolean().meta({ description: 'True if the state is `running`, but many requests fail.' }),
    cause: maybeText().meta({ description: 'A stable word for the cause of trouble, such as `max-instances`.' }),
    ...remedy(),
    'serving-version': maybeText(),
    'missing-parameters': z.array(z.string()).readonly().optional(),
    'wanted-version': maybeText(),
    'service-id': maybeText(),
    instances: z.int(),
    'wanted-instances': z.int(),
    'running-requests': z.int(),
    'waiting-requests': z.int(),
    requests: z.int().nullable().meta({ description: 'In the last minute, like `errors` and `median-latency-ms`.' }),
    errors: z.int().nullable(),
    'median-latency-ms': z.number().nullable(),
    'median-delay-ms': z.number().optional().meta({
      description:
        'Until an answer began or the request ended, including the queue and cold starts. Absent if unknown.',
    }),
    'p99-delay-ms': z.number().optional(),
    'last-request': maybeText(),
    schedule: z.array(scheduleEntry()).optional().meta({ description: 'Only for a token with `schedule`.' }),
    standby: z
      .strictObject({ since: z.string(), place: z.string(), mem: z.number(), cpus: z.number().nullable() })
      .optional()
      .meta({ description: 'Only while the instance is on standby: the MiB and the cores that it uses.' }),
    'temporary-files': temporaryFiles()
      .optional()
      .meta({ description: 'Only if the application would lose files, and the caller may read its logs.' }),
    versions: z
      .array(versionStatusSchema)
      .optional()
      .meta({ description: 'Only in an overview with `name`, for a token with a tag or with requests to a version.' }),
    calls: z.array(call()).optional().meta({
      description: 'The calls from and to the token in the last minute. `/explain` adds those further down that wait.',
    }),
    certificates: z.array(certificate()).optional().meta({ description: 'Only with the section `acme`.' }),
  })

export const overviewSchema: z.ZodType = z.lazy(() =>
  z.strictObject({ services: z.array(row()), total: z.int(), warnings: texts() }),
)

export const explanationSchema: z.ZodType = z.lazy(() =>
  z.strictObject({
    status: row(),
    deployment: z.strictObject(deployment()).nullable(),
    findings: z.array(finding()),
    ...failure(),
    instances: occurrences({ 'instance-id': z.string(), state: z.string(), host: z.string(), port: z.int() }),
    decisions: occurrences({ from: z.int(), to: z.int(), reason: z.string() }),
    events: occurrences({ kind: z.string(), 'instance-id': maybeText(), cause: z.string(), instances: z.int() }),
    'cold-starts': occurrences({
      'instance-id': z.string(),
      'total-ms': z.int(),
      phases: z.array(
        z.strictObject({ phase: z.enum(['schedule', 'retry', 'start', 'route', 'first-answer']), ms: z.int() }),
      ),
    }),
    'failed-places': occurrences({ place: z.string(), reason: z.string(), failures: z.int(), avoided: z.boolean() }),
    level: z
      .strictObject({
        requests: z.int(),
        source: z.enum(['stated', 'measured', 'refusals', 'memory']),
        reason: z.string(),
      })
      .optional()
      .meta({
        description:
          'The requests that `auto-tune` gives one instance at once, and where that number comes from. With `affinity`, it only plans the instances by that number.',
      }),
    rule: z
      .strictObject({ name: z.string(), reason: z.string() })
      .optional()
      .meta({ description: 'The rule of `auto-tune` that decides now. Names may change between releases.' }),
    order: z
      .strictObject({ cause: z.enum(['clients-leave', 'queue-grows']), reason: z.string() })
      .optional()
      .meta({ description: 'Why `auto-tune` lets new requests overtake in the queue, if it does.' }),
    warnings: texts(),
  }),
)

export const historySchema: z.ZodType = z.lazy(() =>
  z.array(
    z.strictObject({
      ...written(),
      time: maybeText(),
      user: maybeText(),
      commit: z.strictObject({ id: z.string(), subject: z.string(), modified: z.boolean() }).optional().meta({
        description: 'The Git commit of a deployed folder. `modified`: it had changes that were not committed.',
      }),
      state: z.enum(['serving', 'current', 'withdrawn', 'superseded']),
      reason: maybeText(),
      changes: texts(),
      address: addressSchema.optional().meta({ description: 'Absent for a former owner, and during an upgrade.' }),
    }),
  ),
)

const step = () => ({
  task: z.string(),
  host: z.string(),
  state: z.enum(STEP_STATES),
  etag: z.string().describe('The write of the token for which it began.'),
  version: z.string(),
  reason: z.string().nullable(),
})

export const stepOutputSchema: z.ZodType = z.lazy(() =>
  z.strictObject({
    ...step(),
    output: z.string().describe('In Base64. It is empty if there is no more at present.'),
    next: z.int(),
    skipped: z.int().describe('How many bytes before `output` are no longer kept.'),
  }),
)

export const deploymentSchema: z.ZodType = z.lazy(() =>
  z.strictObject({
    ...deployment(),
    elsewhere: texts()
      .optional()
      .describe('Present if other versions still get traffic: how much, and what ends that.'),
    instances: z.int(),
    doubt: z
      .string()
      .optional()
      .describe('Present while requests of a new version go wrong, and Waiter may be about to withdraw it.'),
    amends: texts().optional().describe('The etags that the write had before Waiter added kept paths to it.'),
    keep: texts().optional().describe('The kept paths of such a write.'),
    'started-for': startedForSchema,
    'other-port': z
      .int()
      .optional()
      .describe('The only port on which a starting process listens, if that is not `$PORT0`.'),
    symptom: z
      .enum(SYMPTOMS)
      .nullable()
      .optional()
      .describe(
        'What Waiter saw of instances that do not become healthy. Absent if the leader does not know the service.',
      ),
    ...failure(),
    'release-step': z.strictObject(step()).optional().describe("The newest run of the version's release step."),
    'is-step-running': z.literal(true).optional().describe('Present while its step, or one that it waits for, runs.'),
  }),
)
export const writtenSchema: z.ZodType = z.lazy(() => z.strictObject(written()))
export const rolledBackSchema: z.ZodType = z.lazy(() =>
  z.strictObject({
    ...written(),
    'kept-access': texts().optional().describe('The keys that stay, because their earlier values admit more callers.'),
  }),
)
export const restartSchema: z.ZodType = z.lazy(() =>
  z.strictObject({ 'service-ids': texts(), 'instance-ids': texts() }),
)
