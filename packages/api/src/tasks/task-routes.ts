import { TASK_KEY, TASK_KEY_HEADER, TASK_MS_MAX, TASK_WAIT_MS_MAX } from '@waiter/applications'
import { type RunningTask, TASK_SIGNALS, type TaskRef } from '@waiter/services'
import { z } from 'zod'
import type { ApiCall, ApiParts } from '../api-context.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { badRequest, integer, text } from '../contract/query.ts'

/** The id of the task and, after a dot, its place. The prefix keeps users away from the ids of release steps. */
const TASK_NAME = /^((?:run|exec)-[0-9a-f]{32})\.(.{1,256})$/

export const TASK_COMMAND_CHARS_MAX = 32_768
export const TASK_SECS_DEFAULT = 3_600
const INPUT_CHARS_MAX = 512 * 1024

const SIZE_RULE = { error: 'rows and columns must be whole numbers from 1 to 9999.' }
const TIME_RULE = { error: `timeout-secs must be a whole number from 1 to ${TASK_MS_MAX / 1_000}.` }
const extent = z.int(SIZE_RULE).min(1).max(9_999)
const size = z.strictObject({ rows: extent, columns: extent })

const placeRequest = z.strictObject({
  token: z.string({ error: 'token must be the name of a token.' }).min(1).max(512),
  latest: z.boolean().optional().describe('Use the latest version, even if another one gets the requests.'),
})

const startRequest = placeRequest.extend({
  command: z
    .string({ error: 'command must be a shell command.' })
    .max(TASK_COMMAND_CHARS_MAX, `command may have at most ${TASK_COMMAND_CHARS_MAX} characters.`)
    .refine(text => text.trim() !== '' && !text.includes('\0'), 'command must not be empty or contain a null byte.'),
  'timeout-secs': z
    .int(TIME_RULE)
    .min(1)
    .max(TASK_MS_MAX / 1_000)
    .default(TASK_SECS_DEFAULT),
  beside: z.boolean().optional().describe('Run beside the instance of a `single-instance` token.'),
  detach: z.boolean().optional().describe('Run without input and without a reader. Its output can be read later.'),
  terminal: size.extend({ type: z.string().regex(/^[\w.+-]{1,64}$/, 'type must be a value for TERM.') }).optional(),
})

const inputRequest = z.strictObject({
  stdin: z
    .strictObject({
      at: z.int().min(0).describe('The number of bytes before these. Bytes that the task has already are ignored.'),
      base64: z.base64().max(INPUT_CHARS_MAX),
      last: z.boolean().default(false),
    })
    .optional(),
  signal: z.enum(TASK_SIGNALS).optional(),
  size: size.optional(),
})

const reportSchema = z.strictObject({
  state: z.enum(['unknown', 'preparing', 'running', 'ended', 'lost']),
  waiting: z.string().nullable().describe('Why a task that is `preparing` cannot begin yet, if that is known.'),
  pod: z.string().optional().describe('The pod in which you can now approve the command of an object.'),
  output: z.array(z.strictObject({ stream: z.enum(['stdout', 'stderr']), base64: z.string() })),
  next: z.int().describe('The `from` of the next call.'),
  skipped: z.int().optional().describe('The number of bytes before `output` that are no longer kept.'),
  end: z
    .strictObject({
      cause: z.enum(['exited', 'not-started', 'time-limit', 'memory-limit', 'stopped']),
      'exit-code': z.int(),
      message: z.string(),
    })
    .nullable(),
})

const runningSchema = z.strictObject({
  id: z.string(),
  kind: z.enum(['build', 'command', 'release-step']),
  state: z.enum(['waiting', 'running']),
  token: z.string(),
  'run-as-user': z.string(),
  'started-by': z.string().nullable(),
  host: z.string(),
  since: z.string(),
})

/** Registers `/tasks`. Every call but `POST /tasks` may be repeated, also at another router. */
export function addTaskRoutes(endpoints: Endpoints, parts: ApiParts): void {
  const open = async (call: ApiCall) =>
    new (await import('./token-tasks.ts')).TokenTasks(parts, call.env.requester, readKey(call))
  endpoints.add(
    {
      method: 'get',
      path: '/tasks',
      summary: 'List the running builds and tasks that you have started, or that run as you',
      description: 'An administrator gets those of all users.',
      access: 'user',
      answers: {
        200: {
          description: 'The oldest comes first. The builds of `silent-hosts` may be missing.',
          json: z.strictObject({ tasks: z.array(runningSchema), 'silent-hosts': z.array(z.string()) }),
        },
      },
    },
    async ({ call }) => {
      const { tasks, silentHosts } = await (await import('./running-tasks.ts')).listRunning(call, parts)
      return call.json({ tasks: tasks.map(renderRunning), 'silent-hosts': silentHosts })
    },
  )
  endpoints.add(
    {
      method: 'delete',
      path: '/tasks',
      summary: 'Stop a build or task that you can list',
      access: 'user',
      query: { id: text('The `id` from `GET /tasks`. Required.') },
      answers: { 200: { description: 'It has begun to stop.', json: runningSchema } },
    },
    async ({ call, query: { id } }) => {
      if (id === undefined) throw badRequest('Give the id of a build or task, from GET /tasks.')
      const { stopRunning } = await import('./running-tasks.ts')
      return call.json(renderRunning(await stopRunning(call, parts, id)))
    },
  )
  endpoints.add(
    {
      method: 'post',
      path: '/tasks',
      summary: 'Get the id for a task: a command that runs with the code, variables and secrets of a token',
      description: `For the token of a Kubernetes object, each call needs the header \`${TASK_KEY_HEADER}\`, and rights in Kubernetes replace those in Waiter.`,
      access: 'change-token',
      body: placeRequest,
      answers: { 200: { description: 'Nothing runs yet.', json: z.strictObject({ id: z.string() }) } },
    },
    async ({ call, body }) => {
      const { id, place } = await (await open(call)).place(body)
      return call.json({ id: `${id}.${place}` })
    },
  )
  endpoints.add(
    {
      method: 'put',
      path: '/tasks/:id',
      summary: 'Start a task, unless it has started before',
      access: 'change-token',
      body: startRequest,
      answers: {
        200: {
          description: 'Unless `waiting` is null, it says why the task waits. Repeat the call then, every second.',
          json: z.strictObject({ waiting: z.string().nullable(), warnings: z.array(z.string()).optional() }),
        },
      },
    },
    async ({ call, body, param }) => call.json(await (await open(call)).start(parseName(param('id')), body)),
  )
  endpoints.add(
    {
      method: 'get',
      path: '/tasks/:id',
      summary: 'Read the output and the state of your task',
      description:
        'Unless the task is detached, the output before `from` is discarded, and the task is stopped after a minute without a call.',
      access: 'user',
      isChange: true,
      query: {
        from: integer('from', 'The number of bytes that you have.', Number.MAX_SAFE_INTEGER),
        'wait-ms': integer('wait-ms', 'How long to wait for output or the end.', TASK_WAIT_MS_MAX),
      },
      answers: { 200: { description: 'If the state is `unknown`, start the task again.', json: reportSchema } },
    },
    async ({ call, query, param }) =>
      call.json(await (await open(call)).read(parseName(param('id')), query.from ?? 0, query['wait-ms'] ?? 0)),
  )
  endpoints.add(
    {
      method: 'post',
      path: '/tasks/:id/input',
      summary: 'Send input, a signal or the size of the terminal to your task',
      access: 'user',
      body: inputRequest,
      answers: {
        200: {
          description: '`taken` counts all bytes that the task has taken. Send the others again.',
          json: z.strictObject({ taken: z.int() }),
        },
      },
    },
    async ({ call, body: { stdin, ...rest }, param }) => {
      const input = { ...rest, stdin: stdin && { at: stdin.at, base64: stdin.base64, isLast: stdin.last } }
      return call.json(await (await open(call)).send(parseName(param('id')), input))
    },
  )
}

function renderRunning({ user, client, sinceMs, ...rest }: RunningTask): z.infer<typeof runningSchema> {
  return { ...rest, 'run-as-user': user, 'started-by': client ?? null, since: new Date(sinceMs).toISOString() }
}

function readKey(call: ApiCall): string | undefined {
  const key = call.req.header(TASK_KEY_HEADER)
  if (key === undefined || TASK_KEY.test(key)) return key
  throw badRequest(`${TASK_KEY_HEADER} must be 64 random hexadecimal digits in lower case.`)
}

function parseName(name: string): TaskRef {
  const [, id, place] = TASK_NAME.exec(name) ?? []
  if (id === undefined || place === undefined) throw badRequest('The id of a task comes from POST /tasks.')
  return { id, place }
}
