/*
 * The Lua scripts that read and write the store. Redis runs each of them atomically.
 *
 * KEYS[1] is a hash. The field `/KEY` holds `VERSION VALUE`; other fields describe the store. They share one key, so that
 * Redis cannot evict the entries and keep the description.
 * KEYS[2] is a stream of the latest changes. The id of a change is its version.
 * ARGV[1] to ARGV[3] describe the caller's copy: its epoch, its version, and whether it has entries.
 */

/** The version of this layout. */
export const REDIS_FORMAT = 1

/** The stream keeps this much. It is more than the largest write, so that one write alone causes no full reload. */
export const CHANGES_BYTES_MAX: number = 16 * 2 ** 20
/** What Redis needs for a change besides its key and value. */
const CHANGE_HEAD_BYTES = 32
/** Limits of one reply. Other clients of Redis wait while a script runs. */
const PAGE_BYTES = 2 ** 20
const PAGE_CHANGES = 1_000
const PAGE_ENTRIES = 32
/** Redis remembers the outcome of a write for longer than TCP retransmits a request (about 15 minutes on Linux). */
const RECEIPT_SECONDS = 20 * 60
/** A new epoch skips this many versions even if the clock is behind: more writes than a failover loses. */
const EPOCH_GAP = 1_000_000

/**
 * Every script begins with this. A restart or a failover may have lost writes, and both change the replication id. A new
 * epoch then begins: the version jumps above all that were given out, and every entry counts as written at that version.
 */
const PRELUDE = `
local data, changes = KEYS[1], KEYS[2]
local seenEpoch, seenVersion, hasEntries = tonumber(ARGV[1]), tonumber(ARGV[2]), ARGV[3] == '1'
local function digits(number) return string.format('%.0f', number) end
local function sizeOf(change) return ${CHANGE_HEAD_BYTES} + #change[2] + #(change[4] or '') end

local info = redis.call('INFO', 'replication')
if not string.find(info, 'role:master', 1, true) then return redis.error_reply('READONLY it is a replica') end
local replicationId = string.match(info, 'master_replid:(%x+)')
if not replicationId or not redis.acl_check_cmd then return redis.error_reply('UNSUPPORTED it lacks needed features') end

local stored = redis.call('HMGET', data, 'format', 'replication-id', 'epoch', 'version', 'has-writes')
if stored[1] and stored[1] ~= '${REDIS_FORMAT}' then return redis.error_reply('FORMAT ' .. stored[1]) end
if hasEntries and not stored[5] then return redis.error_reply('EMPTY it has lost all data') end
local epoch, version = tonumber(stored[3] or 0), tonumber(stored[4] or 0)
local isBehindCaller = version < seenVersion or (epoch ~= seenEpoch and epoch <= seenVersion)
if stored[2] ~= replicationId or isBehindCaller then
  local time = redis.call('TIME')
  epoch = math.max(time[1] * 1000000 + time[2], math.max(version, seenVersion) + ${EPOCH_GAP})
  version = epoch
  redis.call('DEL', changes)
  redis.call('HSET', data, 'format', '${REDIS_FORMAT}', 'replication-id', replicationId,
    'epoch', digits(epoch), 'version', digits(version))
end
`

/** ARGV[4]: a version. Returns the epoch, the version, and a page of the changes that follow it without a gap. */
export const READ_CHANGES: string = `${PRELUDE}
local page, bytes, after = {}, 0, tonumber(ARGV[4])
while after + #page < version and #page < ${PAGE_CHANGES} and bytes < ${PAGE_BYTES} do
  local id = digits(after + #page + 1)
  local found = redis.call('XRANGE', changes, id, id)[1]
  if not found then break end
  page[#page + 1] = { found[2][2], found[2][4] }
  bytes = bytes + sizeOf(found[2])
end
return { digits(epoch), digits(version), page }
`

/** ARGV[4]: a cursor. Returns the epoch, the version, and the reply of HSCAN. */
export const READ_ENTRIES: string = `${PRELUDE}
return { digits(epoch), digits(version), redis.call('HSCAN', data, ARGV[4], 'MATCH', '/*', 'COUNT', ${PAGE_ENTRIES}) }
`

/**
 * KEYS[3]: the receipt of this write. From ARGV[4] on, four arguments for each key: the key, the expected version, `put` or
 * `delete`, and the value. Returns `written` and the version, or `conflict`, the epoch, the key and its field.
 */
export const WRITE: string = `${PRELUDE}
local function answer(receipt)
  local kind, detail = string.match(receipt, '^(%a+) (%d+)$')
  if kind == 'written' then return { kind, detail } end
  local key = ARGV[tonumber(detail)]
  return { kind, digits(epoch), key, redis.call('HGET', data, '/' .. key) }
end
local function finish(receipt)
  redis.call('SET', KEYS[3], receipt, 'EX', ${RECEIPT_SECONDS})
  return answer(receipt)
end

local receipt = redis.call('GET', KEYS[3])
if receipt then return answer(receipt) end

for at = 4, #ARGV, 4 do
  local field = redis.call('HGET', data, '/' .. ARGV[at])
  local current = field and math.max(epoch, tonumber(string.match(field, '^%d+'))) or 0
  if current ~= tonumber(ARGV[at + 1]) then return finish('conflict ' .. at) end
end

-- Redis does not roll a script back, so a missing permission must show before the first change.
for _, command in ipairs({
  { 'HSET', data, '', '' }, { 'HDEL', data, '' }, { 'SET', KEYS[3], '' },
  { 'XADD', changes, '*', '', '' }, { 'XRANGE', changes, '-', '+' }, { 'XTRIM', changes, 'MAXLEN', '0' },
}) do
  if not redis.acl_check_cmd(unpack(command)) then
    return redis.error_reply('NOPERM the user may not run ' .. command[1])
  end
end

local length = redis.call('XLEN', changes)
local bytes = length > 0 and tonumber(redis.call('HGET', data, 'changes-bytes')) or 0
for at = 4, #ARGV, 4 do
  local key, value = ARGV[at], ARGV[at + 3]
  local change = { 'key', key }
  version = version + 1
  if ARGV[at + 2] == 'put' then
    redis.call('HSET', data, '/' .. key, digits(version) .. ' ' .. value)
    change = { 'key', key, 'value', value }
  else
    redis.call('HDEL', data, '/' .. key)
  end
  redis.call('XADD', changes, digits(version) .. '-0', unpack(change))
  length, bytes = length + 1, bytes + sizeOf(change)
end
while bytes > ${CHANGES_BYTES_MAX} and length > 0 do
  length, bytes = length - 1, bytes - sizeOf(redis.call('XRANGE', changes, '-', '+', 'COUNT', 1)[1][2])
  redis.call('XTRIM', changes, 'MAXLEN', length)
end
redis.call('HSET', data, 'version', digits(version), 'changes-bytes', bytes, 'has-writes', 1)
return finish('written ' .. digits(version))
`
