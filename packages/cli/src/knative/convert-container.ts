import { MIB } from '@waiter/base'
import { type JsonObject, parseQuantity } from '@waiter/services'
import { type ConvertedEnv, convertEnv, noteKnativeReferences } from './convert-env.ts'
import type { Fields } from './fields.ts'

const GPU = 'nvidia.com/gpu'
const MILLICPUS = 1000
/** The CPUs and the memory (in MiB) that a token gets if the container has no resource requests. */
const CPUS_DEFAULT = 0.1
const MEM_DEFAULT = 512
/** The port of a container that declares none, in Knative and in Waiter. */
const PORT_DEFAULT = 8080

/** The serving container, as far as it becomes parameters. The other fields remain for the pod template. */
export interface ConvertedContainer {
  readonly fields: Fields
  readonly name: string | undefined
  readonly parameters: JsonObject
  /** The number of the port that gets requests, and its name if it has one. */
  readonly portNames: readonly string[]
  readonly env: ConvertedEnv['resolved']
  /** The requests and limits. Those that have become parameters are consumed. */
  readonly requests: Fields
  readonly limits: Fields
  readonly cpuLimit: string | undefined
}

/** Converts a container's image, environment, resources and port. */
export function convertContainer(container: Fields): ConvertedContainer {
  const name = container.text('name')
  const image = container.text('image')
  const port = readPort(container)
  const { plain, resolved } = convertEnv(container)
  const env = { ...plain, ...(port.number === undefined ? {} : { PORT: String(port.number) }) }
  noteKnativeReferences(container)
  const resources = container.map('resources')
  const requests = resources.map('requests')
  const limits = resources.map('limits')
  resources.end()
  const cpuLimit = amountOf(limits, 'cpu')
  return {
    fields: container,
    name,
    parameters: {
      ...(image === undefined ? {} : { image }),
      ...(Object.keys(env).length === 0 ? {} : { env }),
      ...convertResources(requests, limits),
      ...(port.name === 'h2c' ? { 'backend-proto': 'h2c' } : {}),
    },
    portNames: [String(port.number ?? PORT_DEFAULT), ...(port.name === undefined ? [] : [port.name])],
    env: resolved,
    requests,
    limits,
    cpuLimit: cpuLimit === undefined ? undefined : renderCpus(cpuLimit),
  }
}

function convertResources(requests: Fields, limits: Fields): JsonObject {
  const cpus = amountOf(requests, 'cpu') ?? amountOf(limits, 'cpu')
  const [request, limit] = [amountOf(requests, 'memory'), amountOf(limits, 'memory')]
  const bytes = limit ?? request
  const gpus = limits.number(GPU) ?? requests.number(GPU)
  requests.skip(GPU)
  if (cpus === undefined) requests.remark(['cpu'], `there is none; \`cpus\` is ${CPUS_DEFAULT}`)
  if (bytes === undefined) limits.remark(['memory'], `there is none; \`mem\` is ${MEM_DEFAULT}`)
  else if (limit === undefined)
    requests.remark(['memory'], '`mem` is also the limit, so a pod that uses more is killed')
  else if (request !== undefined && request < limit)
    requests.remark(['memory'], 'the request rises to the limit, because `mem` is both')
  return {
    cpus: cpus === undefined ? CPUS_DEFAULT : toMillicpus(cpus) / MILLICPUS,
    mem: bytes === undefined ? MEM_DEFAULT : Math.max(1, Math.ceil(bytes / MIB)),
    ...(gpus === undefined ? {} : { gpus }),
  }
}

function toMillicpus(cpus: number): number {
  return Math.max(1, Math.round(cpus * MILLICPUS))
}

function renderCpus(cpus: number): string {
  const millicpus = toMillicpus(cpus)
  return millicpus % MILLICPUS === 0 ? String(millicpus / MILLICPUS) : `${millicpus}m`
}

function amountOf(fields: Fields, key: string): number | undefined {
  const text = fields.scalar(key)
  if (text === undefined) return undefined
  const amount = parseQuantity(text)
  if (amount !== undefined && amount > 0) return amount
  fields.note([key], `${JSON.stringify(text)} is no amount`)
  return undefined
}

function readPort(container: Fields): { readonly name?: string | undefined; readonly number?: number | undefined } {
  const [port, ...others] = container.maps('ports')
  if (port === undefined) return {}
  for (const other of others) other.note([], 'only the first port gets requests')
  port.skip('protocol')
  const name = port.text('name')
  const number = port.number('containerPort')
  port.end()
  return { name, number }
}
