import type { IncomingMessage, ServerResponse } from 'node:http'
import { authenticate, type Credentials, Refusal, readCall, sendJson } from '../http.ts'
import type { Call } from '../messages.ts'
import type { Faults } from './faults.ts'
import { EventStream, type Framework } from './framework.ts'
import type { Master } from './master.ts'
import { validateCall } from './validate.ts'

export interface MasterApiContext {
  readonly credentials: Credentials | undefined
  readonly faults: Faults
  leader(): { readonly master: Master; readonly port: number } | undefined
  onCall(call: Call): void
}

/** Handles a request to any master. A master that is not the leader redirects it. */
export async function answerMasterRequest(
  context: MasterApiContext,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  authenticate(request, context.credentials)
  const call = await readCall<Call>(request)
  const leader = context.leader()
  if (leader === undefined) throw new Refusal(503, 'No leader elected')
  // As in Mesos, the redirect's `location` has no scheme.
  if (leader.port !== request.socket.localPort)
    throw new Refusal(307, '', { location: `//127.0.0.1:${leader.port}${request.url}` })
  const { master } = leader
  if (request.url === '/api/v1') return answerOperator(master, call, response)
  if (request.url !== '/api/v1/scheduler') throw new Refusal(404)

  validateCall(call, context.credentials?.principal)
  if (call.subscribe) checkSubscribeHeaders(request)
  const framework = call.subscribe ? undefined : findCaller(master, call, request)
  const fault = context.faults.decide(call)
  if (fault === 'refuse') throw new Refusal(503, 'Master has not finished recovery')
  if (call.subscribe) master.subscribe(call.subscribe, new EventStream(response, context.faults))
  else if (framework && fault !== 'ignore') master.receive(framework, call)
  context.onCall(call)
  if (fault === 'cut') response.destroy()
  else if (framework) response.writeHead(202, { 'content-length': 0 }).end()
}

function checkSubscribeHeaders({ headers }: IncomingMessage): void {
  if (!/application\/json|\*\/\*/.test(headers.accept ?? '*/*'))
    throw new Refusal(406, "Expecting 'Accept' to allow 'application/x-protobuf' or 'application/json'")
  if (headers['mesos-stream-id'] !== undefined)
    throw new Refusal(400, "Subscribe calls should not include the 'Mesos-Stream-Id' header")
}

function findCaller(master: Master, call: Call, { headers }: IncomingMessage): Framework {
  const framework = master.frameworks.get(call.framework_id?.value ?? '')
  const streamId = headers['mesos-stream-id']
  if (framework === undefined) throw new Refusal(400, 'Framework cannot be found')
  if (framework.stream === undefined) throw new Refusal(403, 'Framework is not subscribed')
  if (streamId === undefined)
    throw new Refusal(400, "All non-subscribe calls should include the 'Mesos-Stream-Id' header")
  if (streamId === framework.stream.id) return framework
  throw new Refusal(
    400,
    `The stream ID '${streamId}' included in this request didn't match the stream ID currently associated with framework ID ${framework.id}`,
  )
}

/** Handles the operator API calls that tests use for assertions and cleanup. */
function answerOperator(master: Master, call: Call & { teardown?: Call }, response: ServerResponse): void {
  const doomed = master.frameworks.get(call.teardown?.framework_id?.value ?? '')
  if (call.type === 'TEARDOWN' && doomed !== undefined) {
    master.remove(doomed)
    response.end()
    return
  }
  if (call.type !== 'GET_STATE') throw new Refusal(400, 'Failed to validate master::Call')
  const frameworks = [...master.frameworks].map(([value, { info }]) => ({ framework_info: { ...info, id: { value } } }))
  const get_state = { get_tasks: { tasks: master.tasks.describe() }, get_frameworks: { frameworks } }
  sendJson(response, { type: call.type, get_state })
}
