/** Runs the steps of a check as one browser would: with cookies, and through redirects. */
import type { TestRequest, TestResponse } from '@waiter/testkit'
import type { Fields, Step } from './list.ts'

export type Request = Pick<TestRequest, 'method' | 'path' | 'headers' | 'body'>
export type Answer = Pick<TestResponse, 'status' | 'headers' | 'text'>
export type Send = (request: Request) => Promise<Answer>

const REDIRECTS_MAX = 5
const SHOWN_CHARS = 300
/** A PNG file with one pixel. */
const PICTURE = Buffer.from(
  'iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg==',
  'base64',
)

export class Visitor {
  readonly #site: URL
  readonly #send: Send
  readonly values: Map<string, string>
  /** Each cookie as `NAME=VALUE`, by its name. */
  readonly cookies = new Map<string, string>()

  /** `marker` is a text that the application can know only from this visitor. */
  constructor(site: string, send: Send, marker: string) {
    this.#site = new URL(site)
    this.#send = send
    this.values = new Map(Object.entries({ marker, site: this.#site.origin }))
  }

  /** @returns what went wrong at the first step that failed, if one did */
  async run(steps: readonly Step[]): Promise<string | undefined> {
    for (const step of steps) {
      try {
        this.#judge(step, await this.#open(step))
      } catch (error) {
        return `${step.path}: ${(error as Error).message}`
      }
    }
    return undefined
  }

  async #open(step: Step): Promise<Answer> {
    let url = new URL(this.fill(step.path), this.#site)
    let content = step.files === undefined ? this.#encode(step) : await this.#encodeUpload(step)
    let { method } = step
    const headers = this.#fillAll(step.headers)
    for (let redirects = 0; redirects <= REDIRECTS_MAX; redirects++) {
      if (url.origin !== this.#site.origin) throw new Error(`it leads away from the application, to ${url}`)
      const answer = await this.#request(url, content, method, headers)
      const { location } = answer.headers
      if (location === undefined || answer.status < 300 || answer.status > 399) return answer
      url = new URL(location, url)
      if (answer.status >= 307) continue
      content = undefined
      method = undefined
    }
    throw new Error(`it redirects more than ${REDIRECTS_MAX} times`)
  }

  async #request(url: URL, content: Content | undefined, method: string | undefined, own: Fields): Promise<Answer> {
    const cookie = [...this.cookies.values()].join('; ')
    const headers = { host: url.host, accept: '*/*', ...(cookie === '' ? {} : { cookie }), ...own }
    const path = url.pathname + url.search
    const answer = await this.#send(
      content === undefined
        ? { path, headers, ...(method && { method }) }
        : {
            method: method ?? 'POST',
            path,
            headers: { ...headers, origin: url.origin, 'content-type': content.type },
            body: content.body,
          },
    )
    for (const line of answer.headers['set-cookie'] ?? []) {
      const [pair = ''] = line.split(';', 1)
      this.cookies.set(pair.slice(0, pair.indexOf('=')), pair)
    }
    return answer
  }

  #encode({ body, type = 'text/plain', form, json }: Step): Content | undefined {
    const fields = this.#fillAll(form ?? json)
    if (form !== undefined) return { type: 'application/x-www-form-urlencoded', body: `${new URLSearchParams(fields)}` }
    if (json !== undefined) return { type: 'application/json', body: JSON.stringify(fields) }
    return body === undefined ? undefined : { type, body: this.fill(body) }
  }

  async #encodeUpload({ form, files }: Step): Promise<Content> {
    const parts = new FormData()
    for (const [field, text] of Object.entries(this.#fillAll(form))) parts.set(field, text)
    for (const [field, name] of Object.entries(this.#fillAll(files))) {
      const [start, type] = name.endsWith('.png') ? [PICTURE, 'image/png'] : ['', 'text/plain']
      parts.set(field, new File([start, this.fill('{marker}')], name, { type }))
    }
    const encoded = new Response(parts)
    return { type: encoded.headers.get('content-type')!, body: await encoded.bytes() }
  }

  #judge({ status = 200, expect = '' }: Step, answer: Answer): void {
    const beginning = answer.text.replaceAll(/\s+/g, ' ').slice(0, SHOWN_CHARS)
    if (answer.status !== status) throw new Error(`the status is ${answer.status}, not ${status}: ${beginning}`)
    if (!this.find(expect, answer.text)) throw new Error(`the answer lacks ${expect}: ${beginning}`)
  }

  /** Searches a text, and remembers the pattern's named groups as values. */
  find(pattern: string, text: string): boolean {
    const found = new RegExp(this.fill(pattern, value => value.replaceAll(/\W/g, '\\$&'))).exec(text)
    for (const [name, value] of Object.entries(found?.groups ?? {})) this.values.set(name, value)
    return found !== null
  }

  #fillAll(fields: Fields = {}): Fields {
    return Object.fromEntries(Object.entries(fields).map(([key, text]) => [key, this.fill(text)]))
  }

  fill(text: string, quote = (value: string): string => value): string {
    return text.replaceAll(/\{([a-z]+)\}/g, (_, name: string) => {
      const value = this.values.get(name)
      if (value === undefined) throw new Error(`no earlier step has found {${name}}`)
      return quote(value)
    })
  }
}

interface Content {
  readonly type: string
  readonly body: string | Uint8Array
}
