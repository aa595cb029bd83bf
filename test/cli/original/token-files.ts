// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are templates of the command.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { TwoClusters } from './two-clusters.ts'

export function testTokenFiles(t: Test, clusters: TwoClusters): void {
  t.test('flags', t => testFlags(t, clusters))
  t.test('YAML 1.1 and encodings', t => testReading(t, clusters))
  t.test('syntax errors name their cause', t => testSyntaxErrors(t, clusters))
  t.test('templates', t => testTemplates(t, clusters))
  t.test('output', t => testOutput(t, clusters))
}

async function testFlags(t: Test, { apart, east, file, directory }: TwoClusters): Promise<void> {
  const flags =
    '--min-instances 2 typed --cmd true --name no --vers y --cpus .5 --scale-factor 1e-1 --env.A n --https-redirect y --image 7'
  const wanted = {
    'min-instances': 2,
    cmd: 'true',
    name: 'no',
    version: 'y',
    cpus: 0.5,
    'scale-factor': 0.1,
    env: { A: 'n' },
    'https-redirect': true,
    image: '7',
  }
  t.match(await apart(`create ${flags}`), { code: 0 })
  t.hasStrict(await east.api('/token?token=typed'), wanted)
  t.match(await apart(`init ${flags}`), { code: 0, stdout: /^Successfully wrote token.json/m })
  t.hasStrict(JSON.parse(readFileSync(join(directory, 'token.json'), 'utf8')), wanted)
  t.match(await apart('create typed --cmd --vers --output -'), { stdout: '"cmd": "--vers"' })
  t.match(await apart('create typed --env.A b --env.A c'), { code: 2, stderr: '--env.A is there twice' })
  t.match(await apart('update typed -a', { env: { WAITER_ADMIN: 'false' } }), { code: 2, stderr: /WAITER_ADMIN/ })
  t.match(await apart('kill typed --no-p'), { code: 2 }, 'an ambiguous abbreviation')
  const conflict = `update typed --json ${file('cpus.json', { cpus: 1 })} --cpus 2 --no-override`
  t.match(await apart(`${conflict} --original`), { code: 2, stderr: /cpus: in cpus.json and as a flag/ })
  t.match(await apart(conflict), { code: 0, stdout: /^Successfully updated/, stderr: /the flag is ignored/ })
}

async function testReading(t: Test, { apart, east, file }: TwoClusters): Promise<void> {
  const yaml =
    'metadata: &common {a: Grüß}\nenv: {<<: *common, B: on}\n<<: {https-redirect: On}\nown-paths: no\nname: no\n'
  const wanted = { env: { a: 'Grüß', B: 'on' }, 'https-redirect': true, 'own-paths': false, name: 'no' }
  for (const [command, text] of [
    ['apply read -f', yaml],
    ['create read --input', yaml],
    ['create read --json', JSON.stringify(wanted)],
  ] as const) {
    t.match(await apart(`${command} ${file('saved', Buffer.from(text, 'latin1'))}`), {
      code: 1,
      stderr: /saved: line 1, column \d+ is not UTF-8/,
    })
    t.match(await apart(`${command} ${file('saved', Buffer.from(`\uFEFF${text}`, 'utf16le'))}`), { code: 0 })
    t.hasStrict(await east.api('/token?token=read'), wanted)
    await apart('delete read')
  }
}

async function testTemplates(t: Test, { apart, file }: TwoClusters): Promise<void> {
  const odd = 'a: "b"\nmem: 1 # $n'
  const context = `--context ${file('context.yaml', { odd, n: 1 })} --context.key COLOUR --context.on yes`
  const fill = (format: string, stdin: string) => apart(`create filled --${format} - ${context} --output -`, { stdin })
  const wanted = {
    token: 'filled',
    cpus: 0.1,
    version: '1',
    cmd: `$PORT0 ${odd}`,
    'https-redirect': true,
    env: { COLOUR: 'yes', N: '11' },
  }
  const yaml =
    '# $unknown\ncpus: 0.${n}\nversion: $n\ncmd: $$PORT0 $odd\nhttps-redirect: $on\nenv: {${key}: ${on}, N: $n$n}'
  const json =
    '{"cpus": 0.${n}, "version": "$n", "cmd": "$$PORT0 $odd", "https-redirect": $on, "env": {${key}: "$on", "N": $n$n}}'
  t.strictSame(JSON.parse((await fill('yaml', yaml)).stdout), wanted)
  for (const format of ['json', 'input']) t.strictSame(JSON.parse((await fill(format, json)).stdout), wanted)
  t.match(await fill('json', '{"cmd": $odd}'), { code: 1, stderr: /\$odd has a quote or a line break/ })
  t.match(await fill('yaml', 'env: {$key: a, COLOUR: b}'), { code: 1, stderr: /COLOUR is there twice/ })
}

async function testOutput(t: Test, { apart, directory, run, environment }: TwoClusters): Promise<void> {
  await apart('create saved --mem 64 --cpus 1 --output out.json')
  t.match(await apart('create saved --json out.json'), { code: 0 })
  await apart('create saved --mem 64 --cpus 1 --output out --original')
  t.equal(readFileSync(join(directory, 'out'), 'utf8'), 'cpus: 1\nmem: 64\n')
  t.strictSame(JSON.parse((await apart('tokens -u nobody-here --json')).stdout), { clusters: {}, count: 0 })
  t.strictSame(Object.keys(JSON.parse((await apart('show saved --no-services --json')).stdout).clusters.east), [
    'count',
    'etag',
    'token',
  ])
  const keys = Object.keys(JSON.parse((await apart('tokens --json')).stdout).clusters.east.tokens[0])
  t.strictSame(keys, keys.toSorted())
  for (const command of ['show', 'ping', 'kill', 'delete', 'start', 'ssh', 'instance kill'])
    t.match(await apart(`${command} absent`), { code: 1, stdout: /^No matching data found/, stderr: /^$/ }, command)
  for (const group of ['', 'maintenance', '-c east instance'])
    t.match(await apart(group), { code: 0, stdout: /^Usage: waiter/ })
  t.match(await apart('--version'), { stdout: /^[\d.]+\n$/ })
  t.match(await apart('--version --original'), { stdout: /^waiter version [\d.]+\n$/ })
  t.match(await apart('help ensure-ssl'), { stdout: /default: 300/ })
  environment['WAITER_FORCE_CLI_TTY'] = 'true'
  t.match(await run(['show', 'saved']), { stdout: '\u001b[1msaved in east' })
  delete environment['WAITER_FORCE_CLI_TTY']
}

async function testSyntaxErrors(t: Test, { apart }: TwoClusters): Promise<void> {
  for (const [command, stdin, stderr] of [
    ['create bad --json', '{"cmd": "“a”",\n"cpus": NaN}', /:2: .*JSON has no NaN/],
    ['create bad --json', '{"cpus": 1,\n}', /:2: .*remove the comma/],
    ['create bad --json', '{“cpus”: 1}', /:1: .*typographic quotes/],
    ['create bad --json', '', /it is empty/],
    ['create bad --yaml', 'cpus:\u00A01\nmem: 1', /:1: .*no-break space/],
    ['apply bad -f', '```yaml\ncpus: 1\n```', /:1: .*Markdown fence/],
  ] as const)
    t.match(await apart(`${command} -`, { stdin }), { code: 1, stderr })
}
