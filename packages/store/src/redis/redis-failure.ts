import { describeNewerFormat } from '@waiter/base'
import { REDIS_FORMAT } from './scripts.ts'

/** The error replies that persist until an operator acts, each with advice. */
const ADVICE: readonly (readonly [reply: RegExp, advice: string])[] = [
  [/\b(?:WRONGPASS|NOAUTH)\b/, 'Check the user name and the password'],
  [/\bNOPERM\b|user executing the script|ACL failure/, 'Give the user the permissions in docs/operations/redis.md'],
  [/^OOM /, 'Free memory in Redis, or raise its maxmemory'],
  [/^WRONGTYPE /, 'Another program uses these keys: choose another key prefix'],
  [/^(?:MOVED|CLUSTERDOWN) /, 'Redis Cluster is not supported: use one primary, or Sentinel'],
  [/^UNSUPPORTED /, 'Use Redis 7 or newer, or Valkey'],
  [/DB index is out of range/, 'Choose another database'],
  [/certificate/, 'Check the TLS settings'],
]

/**
 * The error of a Redis command. It has no `cause`, because ioredis errors include arguments such as passwords and
 * values.
 */
export class RedisFailure extends Error {
  /** Whether an operator must act, so that retrying does not help. */
  readonly needsOperator: boolean

  constructor(reply: string) {
    const explained = explain(reply.replace(/(?:,? with args beginning| script: ).*|\.$/s, ''))
    super(explained.message)
    this.needsOperator = explained.needsOperator
  }
}

function explain(reply: string): { readonly message: string; readonly needsOperator: boolean } {
  const format = /^FORMAT (\d+)/.exec(reply)?.[1]
  if (format !== undefined)
    return { message: describeNewerFormat('its data', Number(format), REDIS_FORMAT), needsOperator: true }
  const advice = ADVICE.find(([pattern]) => pattern.test(reply))?.[1]
  return { message: advice === undefined ? `${reply}.` : `${reply}. ${advice}.`, needsOperator: advice !== undefined }
}
