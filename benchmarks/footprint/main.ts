/** `npm run bench -- footprint`: the CPU time of a start, and the memory and CPU time of an idle Waiter. */
import { readFileSync } from 'node:fs'
import { basename } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { listProcesses, startWaiter } from '@waiter/testkit'

/** `/proc` counts CPU time in hundredths of a second. */
const MS_PER_TICK = 10

const { values } = parseArgs({
  options: { nodes: { type: 'string', default: '1,3' }, 'idle-secs': { type: 'string', default: '70' } },
})
const idleSecs = Number(values['idle-secs'])
const results = []
for (const nodes of values.nodes.split(',')) results.push(await measure(nodes))
console.log(JSON.stringify({ idleSecs, results }))

async function measure(nodes: string) {
  const startedMs = performance.now()
  await using waiter = await startWaiter({ args: ['--nodes', nodes] })
  const readyMs = Math.round(performance.now() - startedMs)
  const all = listProcesses()
  const group = all.find(({ pid }) => pid === waiter.pid)?.group
  const started = all.filter(one => one.group === group).map(one => ({ ...one, startCpuMs: readCpuMs(one.pid) }))
  await sleep(idleSecs * 1_000)
  const rows = started.map(({ pid, words, startCpuMs }) => ({
    program: basename(words.slice(1).find(word => !word.startsWith('-')) ?? ''),
    startCpuMs,
    idleCpuMs: readCpuMs(pid) - startCpuMs,
    pssMib: readMib(pid, 'Pss'),
    anonymousMib: readMib(pid, 'Pss_Anon'),
  }))
  console.table(rows)
  const totals = (['startCpuMs', 'idleCpuMs', 'pssMib', 'anonymousMib'] as const).map(name => [
    name,
    Math.round(rows.reduce((sum, row) => sum + row[name], 0)),
  ])
  return { nodes: Number(nodes), readyMs, ...Object.fromEntries(totals) }
}

function readCpuMs(pid: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, 'latin1')
  const [user, system] = stat
    .slice(stat.lastIndexOf(')') + 2)
    .split(' ')
    .slice(11)
  return (Number(user) + Number(system)) * MS_PER_TICK
}

function readMib(pid: number, field: string): number {
  const kib = new RegExp(`^${field}: +(\\d+) kB`, 'm').exec(readFileSync(`/proc/${pid}/smaps_rollup`, 'latin1'))?.[1]
  return Number((Number(kib) / 1024).toFixed(1))
}
