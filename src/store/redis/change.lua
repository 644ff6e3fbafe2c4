-- Changes cells of a key, if each of them is as expected, and returns the key's cells.
--
-- KEYS: the key's cells, the names of all keys, what dblock knows of the server
-- ARGV: the key, the settle time in ms, the database, how many replicas confirm, the names of the
-- cells to return with spaces between them, or '' for all, after how many ms a silent waiter is
-- forgotten; then for each change the cell's name, its expected version, what becomes of it, its text,
-- how long to keep it in ms, and for a lost cell its mark and when it was made
--
-- A cell is "MARK VERSION MADE RENEWED TEXT". Times are in ms since 1970 UTC.
-- %.0f, because tostring() would round to 14 digits.
local cells, keys, server = KEYS[1], KEYS[2], KEYS[3]
local key, settle, waiter_forgotten = ARGV[1], tonumber(ARGV[2]), tonumber(ARGV[6])
local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)

-- A primary that becomes a replica keeps its connections. With "replica-read-only no" it would
-- also go on taking writes, which no other host would ever see.
local only_reads = #ARGV == 6
local replication = redis.pcall('INFO', 'replication')
-- Redis Cloud allows no INFO in a script. Only the settle time cannot do without it.
if type(replication) ~= 'string' then
  if settle > 0 then return redis.error_reply('NOINFO dblock needs INFO in its scripts') end
  replication = ''
end
local is_replica = string.find(replication, '\nrole:slave', 1, true)
if is_replica and not only_reads then
  return redis.error_reply('READONLY dblock changes nothing on a replica')
end

-- Returns whether this process may have lost data at some time since it started. Its statistics
-- outlive the data, and resetting them counts too; Redis 6 does not say which CONFIG it was.
local function may_have_lost(told)
  local stats = redis.call('INFO', 'commandstats')
  local function ran(name) return string.find(stats, 'cmdstat_' .. name, 1, true) end
  -- Somebody may have deleted dblock's keys by name, if this script has run before.
  local deleted = (ran('del:') or ran('unlink:')) and ran('eval:') and ran('pttl:') and ran('zadd:')
  return ran('flush') or ran('swapdb') or ran('config|resetstat') or ran('config:') or deleted
    or told('evicted_keys') ~= '0' or told('second_repl_offset') ~= '-1'
end

-- Can the data be older or smaller than what was confirmed? It can if the server is not the one
-- that the data remembers. A new process lost it when it started, unless there is a sign of a
-- later loss. The time of any other loss is unknown, so the settle time begins now.
local closed = 0
if settle > 0 then
  local info = redis.call('INFO', 'server') .. redis.call('INFO', 'stats') .. replication
  local function told(name) return string.match(info, '\n' .. name .. ':([%w-]+)') or '' end
  local identity = {run = told('run_id'), data = told('master_replid') .. ' ' .. told('evicted_keys') .. ' ' .. ARGV[3]}
  -- A replica that joins may just have confirmed the leases of another primary.
  if ARGV[4] ~= '0' then identity.joined = told('sync_full') .. ' ' .. told('sync_partial_ok') end
  -- Version 0.1 knows only `run` and `open`. A missing field is not a difference.
  local noted = redis.call('HMGET', server, 'since', 'open', 'run')
  local since = math.min(now, tonumber(noted[1]) or (tonumber(noted[2]) or math.huge) - settle)
  local news = {}
  for name, value in pairs(identity) do
    local known = redis.call('HGET', server, name)
    if known ~= value then news = {name, value, unpack(news)} end
    if known and known ~= value then since = now end
  end
  if noted[3] ~= identity.run and not may_have_lost(told) then
    -- The uptime is a difference of whole seconds, and may be almost one too long.
    since = now - math.max((tonumber(told('uptime_in_seconds')) or 0) - 1, 0) * 1000
  end
  -- An account that may only read gets its answer all the same.
  if (#news > 0 or since == now) and not is_replica then
    local call = only_reads and redis.pcall or redis.call
    call('PERSIST', server)
    call('HSET', server, 'since', string.format('%.0f', since), 'open', string.format('%.0f', since + settle), unpack(news))
  end
  closed = math.max(since + settle - now, 0)
end

local function wanted_cells()
  if ARGV[5] == '' then return redis.call('HGETALL', cells) end

  local found = {}
  for name in string.gmatch(ARGV[5], '%S+') do
    local cell = redis.call('HGET', cells, name)
    if cell then
      table.insert(found, name)
      table.insert(found, cell)
    end
  end
  return found
end

local function answer(done)
  return {done, now, closed, wanted_cells()}
end

local grants = false
for i = 7, #ARGV, 7 do
  local cell = redis.call('HGET', cells, ARGV[i]) or ''
  local becomes = ARGV[i + 2]
  if (string.match(cell, '^%d+ (%d+)') or '') ~= ARGV[i + 1]
    or becomes == 'granted' and closed > 0
    -- A lost lease may have been granted anew. What is kept for ever is no lease.
    or becomes == 'restored' and closed == 0 and cell == '' and ARGV[i + 4] ~= ''
  then
    return answer(0)
  end
  grants = grants or becomes == 'granted'
end
if only_reads then return answer(1) end

-- A full server refuses a script only if its first write needs memory. Only grants should fail.
if not grants then redis.call('PERSIST', server) end
local next = math.max(time[1] * 1000000 + time[2], (tonumber(redis.call('HGET', server, 'last')) or 0) + 1)
local keep = redis.call('PTTL', cells)
local rings = false
for i = 7, #ARGV, 7 do
  local name, becomes = ARGV[i], ARGV[i + 2]
  if becomes == 'removed' then
    redis.call('HDEL', cells, name)
    rings = true
  else
    local cell = redis.call('HGET', cells, name) or ''
    local version = string.format('%.0f', next)
    local mark, made, renewed = string.match(cell, '^(%d+) %d+ (%d+) (%d+)')
    if becomes == 'granted' or becomes == 'new' then
      mark, made = version, string.format('%.0f', now)
    elseif becomes == 'restored' then
      mark, made = ARGV[i + 5], ARGV[i + 6]
      next = math.max(next, tonumber(mark))
    end
    if becomes == 'rewritten' then rings = true else renewed = string.format('%.0f', now) end
    redis.call('HSET', cells, name, table.concat({mark, version, made, renewed, ARGV[i + 3]}, ' '))
    if ARGV[i + 4] == '' then keep = -1 elseif keep ~= -1 then keep = math.max(keep, tonumber(ARGV[i + 4])) end
    next = next + 1
  end
end
redis.call('HSET', server, 'last', string.format('%.0f', next))
if redis.call('EXISTS', cells) == 0 then
  redis.call('ZREM', keys, key)
else
  redis.call('ZADD', keys, 0, key)
  if keep == -1 then redis.call('PERSIST', cells) else redis.call('PEXPIRE', cells, string.format('%.0f', keep)) end
end

-- Wakes the waiter that came first.
if rings then
  local first, mark
  local all = redis.call('HGETALL', cells)
  for i = 1, #all, 2 do
    local id = string.match(all[i], '^waiter:(.*)')
    local made, renewed = string.match(all[i + 1], '^(%d+) %d+ %d+ (%d+)')
    if id and now - renewed < waiter_forgotten and (not mark or tonumber(made) < mark) then
      first, mark = id, tonumber(made)
    end
  end
  if first then
    redis.call('DEL', 'dblock:bell:' .. first)
    redis.call('RPUSH', 'dblock:bell:' .. first, 1)
    redis.call('PEXPIRE', 'dblock:bell:' .. first, 5000)
  end
end
return answer(1)
