import { createPrivateKey, createPublicKey, hash } from 'node:crypto'
import type { Clocks } from '@waiter/base'
import type { JWK } from 'jose'
import { calculateJwkThumbprint } from 'jose/jwk/thumbprint'
import { FlattenedSign } from 'jose/jws/flattened/sign'
import type { ChallengeType, IssuedCertificate } from '../decide/records.ts'
import type { Advice } from '../decide/schedule.ts'
import { type Account, type Authority, type Challenge, type Order, OrderError } from './authority.ts'
import { asObject, errorOf, failureOf, type Json, jsonOf, orderOf, requireText, retryAfterOf } from './replies.ts'
import type { Reply, Transport } from './transport.ts'
import { createRequest, readIssued } from './x509.ts'

/** How often a request is sent when the authority rejects its nonce, which is normal. */
const NONCE_TRIES_MAX = 12
const NONCES_KEPT_MAX = 32
/** The directory is read again after this time, because the authority may add or move endpoints. */
const DIRECTORY_MS = 3_600_000
/** A challenge token becomes part of a path, so it must be base64url (RFC 8555, section 8.3). */
const CHALLENGE_TOKEN = /^[\w-]{1,200}$/

export interface AcmeClientOptions {
  readonly directory: string
  readonly profile?: string | undefined
  /** Binds the new account to an account that the operator has with the authority. `hmacKey` is in base64url. */
  readonly externalAccount?: { readonly keyId: string; readonly hmacKey: string } | undefined
  readonly transport: Transport
  readonly clock: Clocks
}

/** Speaks ACME (RFC 8555) with renewal information (RFC 9773). It stores nothing, and retries only rejected nonces. */
export class AcmeClient implements Authority {
  readonly #options: AcmeClientOptions
  readonly #nonces: string[] = []
  #directory: { readonly urls: Json; readonly readAtMs: number } | undefined

  constructor(options: AcmeClientOptions) {
    this.#options = options
  }

  async connect(): Promise<void> {
    await this.#urlOf('newOrder')
  }

  async register(key: string, email: string | undefined): Promise<string> {
    const { externalAccount } = this.#options
    const url = await this.#urlOf('newAccount')
    const binding =
      externalAccount &&
      (await new FlattenedSign(Buffer.from(JSON.stringify(publicJwkOf(key))))
        .setProtectedHeader({ alg: 'HS256', kid: externalAccount.keyId, url })
        .sign(Buffer.from(externalAccount.hmacKey, 'base64url')))
    const contact = email === undefined ? undefined : [`mailto:${email}`]
    const reply = await this.#post({ key }, url, {
      termsOfServiceAgreed: true,
      contact,
      externalAccountBinding: binding,
    })
    return requireText(reply.headers.location, 'the URL of the account')
  }

  async setEmail(account: Account, email: string | undefined): Promise<void> {
    await this.#post(account, account.url, { contact: email === undefined ? [] : [`mailto:${email}`] })
  }

  async createOrder(account: Account, name: string, replaces: string | undefined): Promise<Order> {
    const { profile, clock } = this.#options
    const urls = await this.#readDirectory()
    const reply = await this.#post(account, await this.#urlOf('newOrder'), {
      identifiers: [{ type: 'dns', value: name }],
      profile,
      replaces: urls['renewalInfo'] === undefined ? undefined : replaces,
    })
    return orderOf(reply, requireText(reply.headers.location, 'the URL of the order'), clock.wallMs())
  }

  async readOrder(account: Account, url: string): Promise<Order> {
    return orderOf(await this.#post(account, url), url, this.#options.clock.wallMs())
  }

  async readChallenge(account: Account, { authorizationUrl }: Order, type: ChallengeType): Promise<Challenge> {
    const { status, challenges } = jsonOf(await this.#post(account, authorizationUrl))
    const offered = (Array.isArray(challenges) ? challenges : []).map(asObject)
    const error = offered.map(one => failureOf(one['error'])).find(one => one !== undefined)
    // A decided authorization may list only the challenge that was used.
    if (status !== 'pending') return { type, url: '', token: '', answer: '', isOpen: false, error }
    const challenge = offered.find(one => one['type'] === type) ?? {}
    const { token } = challenge
    if (typeof token !== 'string' || !CHALLENGE_TOKEN.test(token))
      throw new OrderError('bad-answer', 'reject', `The authority offers no valid ${type} challenge for this name.`)
    const proof = `${token}.${await calculateJwkThumbprint(publicJwkOf(account.key))}`
    const answer = type === 'dns-01' ? hash('sha256', proof, 'base64url') : proof
    const url = requireText(challenge['url'], 'the URL of the challenge')
    return { type, url, token, answer, isOpen: challenge['status'] === 'pending', error }
  }

  async validate(account: Account, { url }: Challenge): Promise<void> {
    await this.#post(account, url, {})
  }

  async finalize(account: Account, order: Order, name: string, key: string): Promise<Order> {
    const reply = await this.#post(account, order.finalizeUrl, { csr: createRequest(name, key).toString('base64url') })
    return orderOf(reply, order.url, this.#options.clock.wallMs())
  }

  async download(account: Account, order: Order, name: string, key: string): Promise<IssuedCertificate> {
    const { text } = await this.#post(account, requireText(order.certificateUrl, 'the URL of the certificate'))
    return readIssued(text, name, key)
  }

  async advise(certificateId: string): Promise<Advice | undefined> {
    const base = (await this.#readDirectory())['renewalInfo']
    if (typeof base !== 'string') return undefined
    const reply = await this.#send('GET', `${base.replace(/\/$/, '')}/${certificateId}`)
    const { start, end } = asObject(jsonOf(reply)['suggestedWindow'])
    const [startMs, endMs] = [Date.parse(String(start)), Date.parse(String(end))]
    const retryAfterMs = retryAfterOf(reply, this.#options.clock.wallMs())
    return startMs < endMs ? { startMs, endMs, retryAfterMs } : undefined
  }

  async #urlOf(endpoint: 'newNonce' | 'newAccount' | 'newOrder'): Promise<string> {
    return requireText((await this.#readDirectory())[endpoint], `the URL ${endpoint}`)
  }

  async #readDirectory(): Promise<Json> {
    const { directory, clock } = this.#options
    if (this.#directory !== undefined && clock.nowMs() - this.#directory.readAtMs < DIRECTORY_MS)
      return this.#directory.urls
    const urls = jsonOf(await this.#send('GET', directory))
    if (urls['newOrder'] !== undefined) this.#directory = { urls, readAtMs: clock.nowMs() }
    return urls
  }

  /** Sends a signed request. Without a payload it reads the resource. */
  async #post(signer: Account | Pick<Account, 'key'>, url: string, payload?: Json): Promise<Reply> {
    const identity = 'url' in signer ? { kid: signer.url } : { jwk: publicJwkOf(signer.key) }
    const key = createPrivateKey(signer.key)
    for (let tries = 1; ; tries++) {
      // The newest nonce comes first. After a rejection, that is the one from the error.
      const nonce = this.#nonces.pop() ?? (await this.#fetchNonce())
      const signed = await new FlattenedSign(Buffer.from(payload === undefined ? '' : JSON.stringify(payload)))
        .setProtectedHeader({ alg: 'ES256', nonce, url, ...identity })
        .sign(key)
      try {
        return await this.#send('POST', url, JSON.stringify(signed))
      } catch (error) {
        if (!(error instanceof OrderError && error.type === 'badNonce') || tries === NONCE_TRIES_MAX) throw error
      }
    }
  }

  async #fetchNonce(): Promise<string> {
    const { headers } = await this.#send('HEAD', await this.#urlOf('newNonce'))
    return requireText(headers['replay-nonce'], 'a nonce')
  }

  async #send(method: 'GET' | 'HEAD' | 'POST', url: string, body?: string): Promise<Reply> {
    const { transport, clock } = this.#options
    try {
      const reply = await transport(method, url, body)
      const nonce = reply.headers['replay-nonce']
      if (method === 'POST' && typeof nonce === 'string' && this.#nonces.push(nonce) > NONCES_KEPT_MAX)
        this.#nonces.shift()
      if (reply.status >= 300) throw errorOf(reply, clock.wallMs())
      return reply
    } catch (error) {
      // The next `connect` must find out whether the authority is back, before an attempt is spent on it.
      if (error instanceof OrderError && error.isWait) this.#directory = undefined
      throw error
    }
  }
}

function publicJwkOf(key: string): JWK {
  return createPublicKey(key).export({ format: 'jwk' }) as JWK
}
