import { Readable } from 'node:stream'
import { MIB } from '@waiter/base'
import type { EngineCall, EngineClient, HostEngine } from '@waiter/drivers/container-parts'
import { EngineError, hasStatus } from '@waiter/drivers/container-parts'
import { BUILD_OUTPUT_BYTES_MAX, buildFailed, describeFlood, describeMemoryLimit } from '@waiter/drivers/tasks'
import { type Bytes, CONTEXT_DOCKERFILE } from '@waiter/releases'
import { withStepGuard } from './step-guard.ts'

/** A tenth of the default weight, as for other builds. */
const CPU_SHARES = 102
const OPEN_FILES = 4_096
const MESSAGE_CHARS_MAX = 1_000
const KILLED = /(?:code:?|status:?) 137\b|container exited on killed/

export interface EngineBuild {
  /** The tar archive with the files and the Dockerfile. */
  readonly context: Bytes
  readonly args: Readonly<Record<string, string>>
  readonly memMb: number
  readonly pidsMax: number
  readonly guardLabels: Readonly<Record<string, string>>
  readonly networkName: string
  /** The user who builds. */
  readonly user: string
  readonly timeoutMs: number
  readonly signal: AbortSignal
  onOutput(text: string): void
}

interface BuildLine {
  readonly stream?: string
  readonly error?: string
  readonly aux?: { readonly ID?: string }
}

/**
 * Builds an image with Docker's classic builder or Podman's Buildah, and returns its id.
 *
 * @throws WaiterError WTR_BUILD_FAILED, an `EngineError` without a status, or the reason of the signal
 */
export async function runEngineBuild(engine: HostEngine, build: EngineBuild): Promise<string> {
  const { client } = engine
  const { args, memMb, pidsMax, guardLabels, timeoutMs } = build
  const memory = Math.ceil(memMb * MIB)
  const common = {
    dockerfile: CONTEXT_DOCKERFILE,
    buildargs: args,
    rm: 1,
    forcerm: 1,
    memory,
    memswap: memory,
    cpushares: CPU_SHARES,
  }
  if ((await client.version()).kind === 'docker')
    return await follow(client, { ...common, version: '1', networkmode: await provideNetwork(client, build) }, build)
  // From Podman's default network, a step reaches the containers of all other networks.
  const network = await engine.separateNetworks?.provideAutomatic(build.user)
  const ulimits = [`nofile=${OPEN_FILES}:${OPEN_FILES}`, `nproc=${pidsMax}:${pidsMax}`]
  return await withStepGuard(engine, { labels: guardLabels, lifeMs: timeoutMs }, pidNamespace => {
    // Buildah may use the host's network unless it is asked for a namespace.
    const nsoptions = [
      { Name: 'network', Host: false, Path: network },
      { Name: 'pid', Host: false, Path: pidNamespace },
    ]
    // With raw sockets, a step could take the address of another user's container on the same bridge.
    const dropcaps = ['CAP_NET_RAW']
    return follow(client, { ...common, layers: 1, httpproxy: 0, nsoptions, ulimits, dropcaps }, build)
  })
}

/**
 * Returns the id of Docker's network for builds, in which containers cannot reach each other. Docker gives each step raw
 * sockets, with which it could take the address of another user's container on the default bridge.
 */
async function provideNetwork(client: EngineClient, { networkName, signal }: EngineBuild): Promise<string> {
  const query = { filters: { name: [networkName] } }
  const find = async (): Promise<string | undefined> =>
    (await client.json<{ Id: string }[]>({ method: 'GET', path: '/networks', query, signal }))[0]?.Id
  const body = { Name: networkName, CheckDuplicate: true, Options: { 'com.docker.network.bridge.enable_icc': 'false' } }
  try {
    const create = { method: 'POST', path: '/networks/create', body, signal } as const
    return (await find()) ?? (await client.json<{ Id: string }>(create)).Id
  } catch (error) {
    // Another build may have been quicker.
    const id = hasStatus(error, 409) ? await find() : undefined
    if (id === undefined) throw error
    return id
  }
}

async function follow(
  client: EngineClient,
  query: NonNullable<EngineCall['query']>,
  build: EngineBuild,
): Promise<string> {
  const { timeoutMs, signal } = build
  const body = Readable.from(build.context, { objectMode: false })
  let id: string | undefined
  let outputBytes = 0
  let lastOutput = ''
  try {
    const lines = client.lines<BuildLine>({ method: 'POST', path: '/build', query, body, timeoutMs, signal })
    for await (const line of lines) {
      const { stream = '', error, aux } = line
      if (error !== undefined) throw describeFailure(error, build, lastOutput)
      // Docker reports the id of each stage. The output of a step cannot forge this field.
      id = aux?.ID ?? id
      outputBytes += Buffer.byteLength(stream)
      if (outputBytes > BUILD_OUTPUT_BYTES_MAX) throw describeFlood()
      if (stream === '') continue
      lastOutput = stream
      build.onOutput(stream)
    }
  } catch (error) {
    throw error instanceof EngineError && error.httpStatus !== 0 ? describeFailure(error.reason, build) : error
  } finally {
    body.destroy()
  }
  if (id === undefined) throw buildFailed('The container engine ended the build without an image.')
  return id
}

function describeFailure(reason: string, { memMb }: EngineBuild, lastOutput = ''): Error {
  const text = reason.trim()
  // The engines quote the whole instruction first, and the reason last.
  const shown = text.length > MESSAGE_CHARS_MAX ? `…${text.slice(-MESSAGE_CHARS_MAX)}` : text
  const advice = KILLED.test(`${text}\n${lastOutput}`)
    ? `\nThe step was killed, probably at ${describeMemoryLimit(memMb)}`
    : ''
  return buildFailed(`The build failed: ${shown}${advice}`)
}
