import { findTokenKeyProblems, type JsonObject } from '@waiter/services'
import type { Fields } from './fields.ts'
import { parseQuantity } from './quantity.ts'
import { toShellCommand } from './shell-command.ts'

const GPU = 'nvidia.com/gpu'
const MIB = 2 ** 20
/** The CPUs and the memory (in MiB) that a token gets if the container has no resource requests. */
const CPUS_DEFAULT = 0.1
const MEM_DEFAULT = 512

/** Converts a container's image, command, environment, resources and port. */
export function convertContainer(container: Fields): JsonObject {
  container.skip('name', 'terminationMessagePath', 'terminationMessagePolicy')
  const image = container.text('image')
  const port = readPort(container)
  const env = { ...convertEnv(container), ...(port.number === undefined ? {} : { PORT: String(port.number) }) }
  const command = container.texts('command')
  // Without a `command`, the `args` are for the image's entry point. Leave them unread here, so that they go into the
  // pod template.
  const args = command.length === 0 ? [] : container.texts('args')
  const variables = new Set([...container.maps('env').map(({ value }) => String(value.name)), 'PORT'])
  return {
    ...(image === undefined ? {} : { image }),
    ...(command.length === 0 ? {} : { cmd: toShellCommand([...command, ...args], variables) }),
    ...(Object.keys(env).length === 0 ? {} : { env }),
    ...convertResources(container.map('resources')),
    ...(port.name === 'h2c' ? { 'backend-proto': 'h2c' } : {}),
  }
}

function convertEnv(container: Fields): Record<string, string> {
  const env: Record<string, string> = {}
  for (const variable of container.maps('env')) {
    const name = variable.text('name') ?? ''
    if (variable.has('valueFrom')) continue // References go into the pod template.
    const value = variable.text('value') ?? ''
    const [problem] = findTokenKeyProblems({ env: { [name]: value } })
    if (problem === undefined) env[name] = value
    else variable.note(['name'], `${name} is left out: ${'message' in problem ? problem.message : problem.kind}`)
    variable.end()
  }
  return env
}

function convertResources(resources: Fields): JsonObject {
  const requests = resources.map('requests')
  const limits = resources.map('limits')
  const cpus = amountOf(requests, 'cpu') ?? amountOf(limits, 'cpu')
  const bytes = amountOf(limits, 'memory') ?? amountOf(requests, 'memory')
  const gpus = limits.number(GPU) ?? requests.number(GPU)
  limits.skip('cpu')
  requests.skip('memory', GPU)
  for (const fields of [requests, limits]) fields.end()
  resources.end()
  if (cpus === undefined) resources.note(['requests', 'cpu'], `there is none; \`cpus\` is ${CPUS_DEFAULT}`)
  if (bytes === undefined) resources.note(['limits', 'memory'], `there is none; \`mem\` is ${MEM_DEFAULT}`)
  return {
    cpus: cpus === undefined ? CPUS_DEFAULT : Number(cpus.toFixed(3)),
    mem: bytes === undefined ? MEM_DEFAULT : Math.max(1, Math.ceil(bytes / MIB)),
    ...(gpus === undefined ? {} : { gpus }),
  }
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
  const [port] = container.maps('ports')
  if (port === undefined) return {}
  port.skip('protocol')
  const name = port.text('name')
  const number = port.number('containerPort')
  port.end()
  return { name, number }
}
