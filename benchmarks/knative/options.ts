import { lookup } from 'node:dns/promises'
import { readFileSync } from 'node:fs'
import { isIP } from 'node:net'
import { parseArgs } from 'node:util'
import { loadWorkload } from '../scaling/workloads.ts'
import { cutWorkload } from './scaling.ts'
import type { Target } from './traffic.ts'

const ROWS = ['idle', 'cold', 'standby', 'many', 'path', 'step', 'overload', 'trace'] as const

export type Options = Awaited<ReturnType<typeof readOptions>>

/** No address and no kubeconfig has a default, so the benchmark touches only the cluster that the user names. */
export async function readOptions() {
  const { values } = parseArgs({
    options: {
      kubeconfig: { type: 'string' },
      waiter: { type: 'string' },
      'waiter-key-file': { type: 'string' },
      activator: { type: 'string' },
      address: { type: 'string' },
      image: { type: 'string' },
      trace: { type: 'string' },
      'waiter-namespace': { type: 'string', default: 'waiter' },
      'knative-namespace': { type: 'string', default: 'knative-serving' },
      only: { type: 'string', default: ROWS.join() },
      rounds: { type: 'string', default: '3' },
      seconds: { type: 'string', default: '20' },
      minutes: { type: 'string', default: '10' },
      services: { type: 'string', default: '25' },
      rate: { type: 'string', default: '500' },
      limit: { type: 'string', default: '10' },
      'max-pods': { type: 'string', default: '20' },
      json: { type: 'boolean', default: false },
    },
  })
  const readText = (name: keyof typeof values): string => {
    if (values[name]) return String(values[name])
    throw new Error(`--${name} is missing. benchmarks/knative/README.md explains the options.`)
  }
  const readCount = (name: keyof typeof values, min: number, max: number): number => {
    const count = Number(values[name])
    if (Number.isInteger(count) && count >= min && count <= max) return count
    throw new Error(`--${name} must be a whole number from ${min} to ${max}.`)
  }
  const readTarget = async (name: 'waiter' | 'activator'): Promise<Target> => {
    const url = URL.parse(readText(name))
    if (url?.protocol !== 'http:') throw new Error(`--${name} must be a URL that begins with http://.`)
    const { address } = await lookup(url.hostname.replace(/^\[|\]$/g, ''))
    return { address, port: Number(url.port || 80), host: url.host }
  }
  const readAddress = (): string => {
    if (isIP(readText('address')) !== 0) return readText('address')
    throw new Error('--address must be an IP address of this machine.')
  }
  const wanted = values.only.split(',')
  const unknown = wanted.find(name => !ROWS.some(row => row === name))
  if (unknown !== undefined) throw new Error(`--only takes ${ROWS.join(', ')}, not "${unknown}".`)
  const readTrace = async () =>
    cutWorkload(
      await loadWorkload({ name: '', slots: 1, file: readText('trace') }, '', 1),
      readCount('minutes', 1, 120) * 60,
    )
  return {
    rows: ROWS.filter(row => wanted.includes(row)),
    rounds: readCount('rounds', 1, 5),
    seconds: readCount('seconds', 1, 120),
    services: readCount('services', 1, 100),
    rate: readCount('rate', 1, 5_000),
    limit: readCount('limit', 0, 1_000),
    maxPods: readCount('max-pods', 1, 500),
    kubeconfig: readText('kubeconfig'),
    image: readText('image'),
    waiterKey: readFileSync(readText('waiter-key-file'), 'utf8').trim(),
    waiterNamespace: values['waiter-namespace'],
    knativeNamespace: values['knative-namespace'],
    workload: wanted.includes('trace') ? await readTrace() : undefined,
    address: wanted.includes('overload') ? readAddress() : undefined,
    waiter: await readTarget('waiter'),
    activator: await readTarget('activator'),
    isJson: values.json,
  }
}
