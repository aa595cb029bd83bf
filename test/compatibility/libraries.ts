import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describeJson, type Facts } from './facts.ts'
import { importFrom, type Probe, type Subject } from './probe.ts'

/** The exports of the published libraries: names, members of classes, and values of constants. */
export const LIBRARIES: readonly Probe[] = ['raft-ts', 'proxy', 'gossip'].map(folder => ({
  name: `the exports of ${folder}`,
  isRepeatable: false,
  observe: async subject => {
    const { exports } = JSON.parse(readSource(subject, `${folder}/package.json`))
    const facts: string[] = []
    for (const [entry, file] of Object.entries<string>(exports)) {
      const values = Object.entries(await importFrom<object>(subject, join(folder, file)))
      const found = [...listNames(readSource(subject, join(folder, file))), ...values.flatMap(describeExport)]
      facts.push(...found.map(fact => `${entry} ${fact}`))
    }
    return facts
  },
}))

/** An export that is gone counts by its own name. Its members say nothing more, as most have common names such as `length`. */
export function isMemberOfLostExport(fact: string, present: ReadonlySet<string>): boolean {
  const [, entry, owner] = /^(\S+) member (\w+)\./.exec(fact) ?? []
  return owner !== undefined && !present.has(`${entry} function ${owner}`)
}

function readSource({ programs }: Subject, file: string): string {
  return readFileSync(join(programs, 'packages', file), 'utf8')
}

/** Types do not exist at run time, so their names come from the source. */
function listNames(source: string): Facts {
  const lists = [...source.matchAll(/^export (?:type )?\{([^}]*)\}/gm)].map(([, list = '']) => list)
  return lists.flatMap(list => list.match(/\w+(?=\s*(,|$))/g) ?? []).map(name => `exports ${name}`)
}

function describeExport([name, value]: [string, unknown]): Facts {
  if (typeof value !== 'function') return describeJson(value, 'values', name)
  const members = [value, value.prototype ?? {}].flatMap(owner => Object.getOwnPropertyNames(owner))
  return [`function ${name}`, ...members.map(member => `member ${name}.${member}`)]
}
