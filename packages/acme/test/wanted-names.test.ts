import type { TokenRecord } from '@waiter/services'
import t from 'tap'
import { readTokenNames, WantedNames } from '../src/decide/wanted-names.ts'

const namesOf = (token: string, hosts: readonly string[] = []) => readTokenNames(token, { hosts } as TokenRecord)

t.test('where the certificate of a name comes from', async t => {
  const wanted = new WantedNames({ domains: ['example.com', '*.pr.test'], hostnames: [], hasDnsCommand: true })
  wanted.setFileNames(['File.example.com', '*.files.example.com'])
  wanted.setToken('previews', namesOf('previews', ['*.preview.example.com/api', '*.other.test']))
  for (const [name, expected] of [
    ['example.com', 'example.com'],
    ['a.b.example.com', 'a.b.example.com'],
    ['badexample.com', 'skipped'],
    ['example.com.other.test', 'skipped'],
    ['a_b.example.com', 'skipped'],
    ['a$b.example.com', 'skipped'],
    ['-a.example.com', 'skipped'],
    ['a..example.com', 'skipped'],
    [`${'a'.repeat(64)}.example.com`, 'skipped'],
    ['file.example.com', 'file'],
    ['a.files.example.com', 'file'],
    ['a.preview.example.com', '*.preview.example.com'],
    ['a.b.preview.example.com', 'a.b.preview.example.com'],
    ['a.pr.test', '*.pr.test'],
    ['a.b.pr.test', 'skipped'],
    ['*.other.test', 'skipped'],
  ] as const) {
    const source = wanted.sourceOf(name)
    t.equal(source.kind === 'order' ? source.name : source.kind, expected, name)
  }
})

t.test('without a DNS command, a wildcard is skipped and the names below it get their own certificates', async t => {
  const wanted = new WantedNames({ domains: ['example.com'], hostnames: [], hasDnsCommand: false })
  wanted.setToken('shop', namesOf('shop', ['*.example.com', 'a.example.com']))
  t.strictSame(
    wanted.list().filter(name => wanted.isWanted(name)),
    ['a.example.com'],
  )
})

t.test('a name is wanted while any token uses it, and again when its wildcard goes', async t => {
  const wanted = new WantedNames({ domains: ['example.com'], hostnames: [], hasDnsCommand: true })
  wanted.setToken('WWW.example.com', namesOf('WWW.example.com'))
  wanted.setToken('api', namesOf('api', ['www.example.com/api', 'api.localhost']))
  wanted.setToken('WWW.example.com', undefined)
  t.strictSame(wanted.list(), ['www.example.com'])
  wanted.setToken('all', namesOf('all', ['*.example.com']))
  t.equal(wanted.isWanted('www.example.com'), false)
  t.strictSame(wanted.setToken('all', undefined), ['*.example.com', 'www.example.com'])
  t.equal(wanted.isWanted('www.example.com'), true)
})
