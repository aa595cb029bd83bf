/*
 * The Lua scripts that read and write the store. Redis runs each of them atomically.
 *
 * KEYS[1] is a hash. The field `/KEY` holds `VERSION VALUE`; other fields describe the store. They share one key, so that
 * Redis cannot evict the entries and keep the description.
 * KEYS[2] is a stream of the latest changes. The id of a change is its version.
 * ARGV[1] to ARGV[3] describe the caller's copy: its epoch, its version, and the id of its store (empty if it has no entries).
 */

/** The version of the data layout that these scripts use in Redis. */
export const REDIS_FORMAT = 1

/**
 * The size limit of the change stream. It exceeds the largest write, so that a single write never forces a full reload.
 */
export const CHANGES_BYTES_MAX: number = 16 * 2 ** 20
/** The overhead of a change in Redis, in addition to its key and value. */
const CHANGE_HEAD_BYTES = 32
/**
 * The size limits of one page of results from a Lua script. They are small, because a running script blocks all other
 * Redis clients.
 */
const PAGE_BYTES = 2 ** 20
const PAGE_CHANGES = 1_000
const PAGE_ENTRIES = 32
/**
 * How long Redis keeps a write's outcome for retries. It exceeds TCP's retransmission time (about 15 minutes on Linux).
 */
const RECEIPT_SECONDS = 20 * 60
/**
 * How far the store version jumps at least after a Redis restart or failover, even if the clock is behind. The jump
 * exceeds the number of writes that a failover can lose.
 */
const EPOCH_GAP = 1_000_000

/**
 * The common prefix of all scripts. A restart or a failover may have lost writes. A new epoch then begins: the version
 * jumps above all earlier versions, and every entry counts as written at that version.
 *
 * If Redis refuses to record the epoch, `refusal` has the reason. Reading continues in the old epoch, which is safe because
 * no write succeeds before the new one is recorded.
 *
 * The store gets an id with its first write, so an emptied Redis has a different id or none. Release 0.2.0 writes no
 * id.
 */
const PRELUDE = `
local data, changes = KEYS[1], KEYS[2]
local seenEpoch, seenVersion, seenId = tonumber(ARGV[1]), tonumber(ARGV[2]), ARGV[3]
local function digits(number) return string.format('%.0f', number) end
local function sizeOf(change) return ${CHANGE_HEAD_BYTES} + #change[2] + #(change[4] or '') end
local function now()
  local time = redis.call('TIME')
  return time[1] * 1000000 + time[2]
end

local info = redis.acl_check_cmd and redis.call('INFO', 'server', 'replication') or ''
local replicationId, runId = string.match(info, 'master_replid:(%x+)'), string.match(info, 'run_id:(%x+)') or ''
if not replicationId then return redis.error_reply('UNSUPPORTED it lacks needed features') end
local isPrimary = string.find(info, 'role:master', 1, true)
local function tryWrite(...)
  if not isPrimary then return 'READONLY it is a replica' end
  local reply = redis.pcall(...)
  return type(reply) == 'table' and reply.err or nil
end

local format, storedReplicationId, storedRunId, epoch, version, hasWrites, id, isConfirmed = unpack(redis.call('HMGET', data,
  'format', 'replication-id', 'run-id', 'epoch', 'version', 'has-writes', 'id', 'is-confirmed'))
if format and format ~= '${REDIS_FORMAT}' then return redis.error_reply('FORMAT ' .. format) end
epoch, version = tonumber(epoch or 0), tonumber(version or 0)
if hasWrites and not id then
  id = digits(now())
  if tryWrite('HSET', data, 'id', id) then id = 'unnamed' end
end
id = id or ''

-- A backup or a first replica changes the replication id too. The process is then the same, and it was not promoted.
local isSameHistory = storedReplicationId == replicationId
  or (runId ~= '' and storedRunId == runId and string.find(info, 'second_repl_offset:-1', 1, true))
local isBehind = version < seenVersion or (epoch ~= seenEpoch and epoch <= seenVersion)
local refusal = not isPrimary and tryWrite() or nil
if not format and seenId ~= '' then
  -- The key stays absent, so that an operator can RESTORE it.
elseif isBehind or not isSameHistory then
  local first = math.max(now(), math.max(version, seenVersion) + ${EPOCH_GAP})
  refusal = tryWrite('HSET', data, 'format', '${REDIS_FORMAT}', 'replication-id', replicationId, 'run-id', runId,
    'epoch', digits(first), 'version', digits(first))
  if not refusal then
    epoch, version, isBehind = first, first, false
    redis.call('DEL', changes)
  end
elseif storedReplicationId ~= replicationId or storedRunId ~= runId then
  tryWrite('HSET', data, 'replication-id', replicationId, 'run-id', runId)
end
local function head()
  return { digits(epoch), digits(version), id, isConfirmed and 1 or 0, isBehind and 1 or 0 }
end
`

/**
 * Reads the changes after the version in ARGV[4]. Returns the store's state, a page of consecutive changes, and the
 * reason why Redis refuses writes, if it does.
 * KEYS[3] is a key that does not exist. Overwriting it changes nothing, and shows whether Redis accepts writes.
 */
export const READ_CHANGES: string = `${PRELUDE}
local page, bytes, after = {}, 0, tonumber(ARGV[4])
while after + #page < version and #page < ${PAGE_CHANGES} and bytes < ${PAGE_BYTES} do
  local id = digits(after + #page + 1)
  local found = redis.call('XRANGE', changes, id, id)[1]
  if not found then break end
  page[#page + 1] = { found[2][2], found[2][4] }
  bytes = bytes + sizeOf(found[2])
end
return { head(), page, refusal or tryWrite('SET', KEYS[3], '', 'XX') }
`

/** Reads one page of entries from the cursor in ARGV[4]. Returns the store's state and the reply of HSCAN. */
export const READ_ENTRIES: string = `${PRELUDE}
return { head(), redis.call('HSCAN', data, ARGV[4], 'MATCH', '/*', 'COUNT', ${PAGE_ENTRIES}) }
`

/** Marks the store as confirmed by an operator, if its id is still ARGV[4]. Returns 1 on success. */
export const CONFIRM: string = `${PRELUDE}
if refusal then return redis.error_reply(refusal) end
if id ~= ARGV[4] then return 0 end
redis.call('HSET', data, 'has-writes', 1, 'id', id ~= '' and id or digits(now()), 'is-confirmed', 1)
return 1
`

/**
 * KEYS[3]: the receipt of this write. From ARGV[4] on, four arguments for each key: the key, the expected version, `put` or
 * `delete`, and the value. Returns `written` and the version, or `conflict`, the epoch, the key and its field.
 */
export const WRITE: string = `${PRELUDE}
if refusal then return redis.error_reply(refusal) end
if seenId ~= '' and seenId ~= id then return redis.error_reply('REPLACED its data was replaced') end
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
redis.call('HSET', data, 'version', digits(version), 'changes-bytes', bytes, 'has-writes', 1,
  'id', id ~= '' and id or digits(now()))
return finish('written ' .. digits(version))
`
