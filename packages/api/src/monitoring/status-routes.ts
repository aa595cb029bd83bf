import type { StatusRow } from '@waiter/status'
import { type ApiCall, type ApiParts, baseUrlOf } from '../api-context.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { badRequest, flag, integer, requireName, text } from '../contract/query.ts'
import { addPullsToRows, addPullToDeployment } from '../images/show-pulls.ts'
import { FOR_OWNER } from '../schemas/ping.ts'
import {
  deploymentSchema,
  explanationSchema,
  historySchema,
  overviewSchema,
  restartSchema,
  rolledBackSchema,
  stepOutputSchema,
  writtenSchema,
} from '../schemas/status.ts'
import { ITEMS_PER_SLICE, sendJsonList } from '../send-json-list.ts'
import type { SharedReads } from '../status/shared-reads.ts'
import { urlsOfToken } from '../token-url.ts'
import { addWakesToRows } from '../tokens/wake-warnings.ts'

/**
 * Registers the endpoints that report and explain the state of services and deployments. Their code is loaded on first
 * use.
 */
export function addStatusRoutes(endpoints: Endpoints, parts: ApiParts): void {
  endpoints.add(
    {
      method: 'get',
      path: '/overview',
      summary: 'Show what runs, as `waiter status` does',
      description:
        'Without `owner` and `name`: those that the caller may change. Those that need attention come first.',
      access: 'user',
      query: {
        owner: text('Only those of this user; `*`: of all users.'),
        name: text('Only these tokens or service ids, separated by commas.'),
        limit: integer('limit', 'At most so many. `total` counts all.'),
        calls: flag(`Add the calls between services, if there are at most ${ITEMS_PER_SLICE} rows.`),
      },
      answers: { 200: { description: 'One row for each.', json: overviewSchema } },
    },
    async ({ call, query: { owner, name, limit, calls } }) => {
      const [overview, { selectRows }] = await Promise.all([parts.overview(), import('./select-rows.ts')])
      const names = name === undefined ? undefined : [...new Set(name.split(','))]
      const { shown, total } = await selectRows(parts, call.env.requester, { owner, names, limit })
      const { rows } = overview
      const clockProblem = parts.options.findClockProblem?.()
      const warnings = [...overview.warnings, ...warnOfOwnCertificates(parts)].concat(clockProblem ?? [])
      const shared: SharedReads | undefined = shown.length > ITEMS_PER_SLICE ? { rows } : undefined
      const complete = async (slice: readonly StatusRow[]) =>
        withUrls(call, parts, await addWakesToRows(parts, slice, shared), shared)
      if (shared !== undefined) {
        const around = ['{"services":', `,"total":${total},"warnings":${JSON.stringify(warnings)}}`] as const
        return sendJsonList(call, parts, { items: shown, render: complete, around })
      }
      const completed = await complete(shown)
      const services = calls
        ? await (await import('./read-calls.ts')).addCallsToRows(parts, call.env.requester, completed)
        : completed
      if (names === undefined) return call.json({ services, total, warnings })
      const { addVersionsToRows } = await import('../tags/read-use.ts')
      return call.json({ services: await addVersionsToRows(call, parts, overview, services), total, warnings })
    },
  )

  endpoints.add(
    {
      method: 'get',
      path: '/explain',
      summary: 'Show scaling decisions, starts, stops and cold starts',
      description: '`output` is empty, and no route is named, unless the caller may inspect the service.',
      access: 'user',
      query: { name: text('A token or a service id.') },
      answers: { 200: { description: 'Lists have their newest entry first.', json: explanationSchema } },
    },
    async ({ call, query }) => {
      const explanation = await (await parts.overview()).explain(requireName('name', query.name), call.env.requester)
      const row = await (await import('./read-calls.ts')).addChainToRow(parts, call.env.requester, explanation.status)
      const rows = await addWakesToRows(parts, await addPullsToRows(parts, [row]))
      const [status] = await withUrls(call, parts, rows)
      return call.json({ ...explanation, status })
    },
  )
  addDeploymentRoutes(endpoints, parts)
}

function addDeploymentRoutes(endpoints: Endpoints, parts: ApiParts): void {
  const open = async (call: ApiCall, token: string | undefined) => {
    const { Deployments } = await import('../deployments/deployments.ts')
    const { requester, exchange } = call.env
    return new Deployments(parts, {
      token: requireName('token', token),
      requester,
      host: exchange.head.authority,
      ifMatch: call.req.header('if-match'),
    })
  }
  const common = {
    method: 'post',
    tag: 'deployments',
    access: 'change-token',
    query: { token: text('The token.') },
  } as const
  const written = { 200: { description: 'What the token has now.', json: writtenSchema } }

  endpoints.add(
    {
      ...common,
      method: 'get',
      path: '/token-versions',
      summary: 'List the latest writes of a token, as `waiter history` does',
      access: 'user',
      answers: { 200: { description: 'Newest first.', json: historySchema } },
    },
    async ({ call, query }) => {
      const [deployments, { openAddresses }] = await Promise.all([
        open(call, query.token),
        import('../tags/addresses.ts'),
      ])
      return call.json(await deployments.history(standing => openAddresses(call, parts, standing)))
    },
  )
  endpoints.add(
    {
      ...common,
      path: '/token-deploy',
      summary: 'Start the latest version of a token without a request',
      description: 'It answers at once. Repeat it to follow the deployment.',
      query: {
        ...common.query,
        'for-owner': flag(FOR_OWNER),
      },
      answers: { 200: { description: 'How far the version has come.', json: deploymentSchema } },
    },
    async ({ call, query }) => {
      const report = await (await open(call, query.token)).deploy({ isForOwner: query['for-owner'] })
      const shown = await addPullToDeployment(parts, requireName('token', query.token), report)
      return call.json(shown)
    },
  )
  endpoints.add(
    {
      ...common,
      method: 'get',
      path: '/token-release-step',
      summary: 'Show the state and the output of a release step',
      access: 'operate',
      query: {
        ...common.query,
        version: text('The tag or id of another version.'),
        task: text('The `task` of the previous answer.'),
        from: integer('from', 'The `next` of the previous answer. It counts only for the same `task`.'),
      },
      answers: { 200: { description: 'The newest run, and a piece of its output.', json: stepOutputSchema } },
    },
    async ({ call, query: { token, version, task, from } }) =>
      call.json(await (await open(call, token)).releaseStep({ task, from }, version)),
  )
  endpoints.add(
    {
      ...common,
      path: '/token-rollback',
      summary: 'Write an earlier version of a token again',
      query: { ...common.query, to: text('A `version`, or the beginning of an etag. Default: the last good version.') },
      answers: { 200: { ...written[200], json: rolledBackSchema } },
    },
    async ({ call, query }) => call.json(await (await open(call, query.token)).rollback(query.to)),
  )
  endpoints.add(
    {
      ...common,
      path: '/token-withdraw',
      summary: 'Withdraw the latest version of a token, because its front page is broken',
      description: 'The answer is 409 after a migration, and if Waiter may not go back to an earlier version.',
      query: { ...common.query, status: integer('status', 'The status with which the version answers `/`.') },
      answers: written,
    },
    async ({ call, query: { token, status = 0 } }) => {
      const deployments = await open(call, token)
      if (status < 500 || status > 599) throw badRequest('The query parameter status must be from 500 to 599')
      return call.json(await deployments.withdraw(status))
    },
  )
  endpoints.add(
    {
      ...common,
      path: '/token-retry',
      summary: 'Try the withdrawn version or the failed release step of a token again',
      query: {
        ...common.query,
        'unknown-step': flag('Also retry a release step whose state is `unknown`.'),
        'release-step': flag('Run the release step again, even if it has succeeded.'),
      },
      answers: written,
    },
    async ({ call, query }) => {
      const wishes = { isChecked: query['unknown-step'], repeatsStep: query['release-step'] }
      return call.json(await (await open(call, query.token)).retry(wishes))
    },
  )
  endpoints.add(
    {
      ...common,
      path: '/token-restart',
      summary: 'Replace the instances that serve a token',
      access: 'operate',
      answers: { 200: { description: 'What is being replaced.', json: restartSchema } },
    },
    async ({ call, query }) => call.json(await (await open(call, query.token)).restart()),
  )
}

async function withUrls(call: ApiCall, parts: ApiParts, rows: readonly StatusRow[], shared?: SharedReads) {
  const schedules = await (await import('./read-schedules.ts')).readSchedules(parts, rows, shared)
  const notices = await (await import('../data/temporary-files.ts')).readNotices(call, parts, rows, shared)
  const baseUrl = baseUrlOf(call)
  return rows.map(row => {
    if (row.kind !== 'token') return { ...row, url: null }
    const certificates = parts.options.acme?.describeToken(row.name)
    const secureUrl = certificates?.find(({ url }) => url !== null)?.url
    return {
      ...row,
      url: secureUrl ?? urlsOfToken(parts, row.name, baseUrl)[0],
      certificates,
      schedule: schedules.get(row.name),
      'temporary-files': notices.get(row.name),
    }
  })
}

/** Reports problems with the certificates that the configuration asks for, because no token's row may show them. */
function warnOfOwnCertificates({ options }: ApiParts): readonly string[] {
  return (options.acme?.describeOrdered('configured') ?? [])
    .filter(({ error }) => error !== null)
    .map(({ name, state, reason }) => `Certificate of ${name}: ${state}. ${reason}`)
}
