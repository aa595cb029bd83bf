import { execFile, execFileSync, spawnSync } from 'node:child_process'
import { symlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { PassThrough } from 'node:stream'
import { promisify } from 'node:util'
import type { Test } from 'tap'
import { parse } from 'yaml'
import { renderData } from '../../../packages/cli/src/output/format.ts'
import { createAnswerReader } from '../../../packages/cli/src/prompt.ts'
import { BIN } from '../../../packages/cli/test/support/command-line.ts'
import { SERVICE, type TwoClusters } from './two-clusters.ts'

const FOUND = ['/usr/bin/python3', 'python3'].find(python => spawnSync(python, ['-c', 'import yaml']).status === 0)
const PYTHON = FOUND ?? 'python3'
const skip = FOUND === undefined && 'not installed: python3-yaml'

export function testScripts(t: Test, clusters: TwoClusters): void {
  t.test('runs a deployment script written for the original CLI', { skip }, t => testDeployment(t, clusters))
  t.test('PyYAML reads our YAML back', { skip }, testYaml)
  t.test('reads prompt answers from a pipe', testAnswers)
}

async function testDeployment(t: Test, { directory, environment, running }: TwoClusters): Promise<void> {
  symlinkSync(BIN, join(directory, 'waiter'))
  const PATH = [directory, dirname(process.execPath), environment['PATH']].join(':')
  const env = { ...environment, PATH, PYTHON, SERVER: SERVICE.cmd, WAITER_ORIGINAL: 'true' }
  const { stdout } = await promisify(execFile)('bash', [join(import.meta.dirname, 'deploy.sh')], {
    cwd: directory,
    env,
  })
  t.match(stdout, "released east '1.10' 0.25 False\nreleased west '1.10' 0.25 False\n")
  t.match(stdout, /deleted \S+ in east.*deleted \S+ in west.*retired shop.example.com\n$/s)
  t.strictSame(await running('shop.example.com'), [0, 0])
}

async function testYaml(t: Test): Promise<void> {
  const words = 'no On y ~ null 12:30 1_000 010 0o7 0b1 1e3 1. .inf = << 2020-01-02 2020-01-02T03:04:05.678Z'.split(' ')
  const texts = [...words, '', ' \n', 'a\tb', 'a\u2028b', 'a\u0085b', 'a\n b\n\n']
  const data = { numbers: [1e-7, 1.5e-7, 1e21, 0.1, 7], texts: Object.fromEntries(texts.map(text => [text, text])) }
  const input = `${await renderData(data, 'yaml')}\n`
  const script = 'import json, sys, yaml; json.dump(yaml.safe_load(sys.stdin), sys.stdout)'
  t.strictSame(JSON.parse(execFileSync(PYTHON, ['-c', script], { input, encoding: 'utf8' })), data)
  t.strictSame(parse(input), data)
}

async function testAnswers(t: Test): Promise<void> {
  const pipe = new PassThrough()
  const read = createAnswerReader(pipe)
  t.equal(await read(), undefined, 'an open pipe does not block the command for ever')
  pipe.end('y\r\n\n2')
  t.strictSame([await read(), await read(), await read(), await read()], ['y', '', '2', undefined])
}
