-- Returns keys in the order of their bytes, each with its cells.
--
-- KEYS: the names of all keys
-- ARGV: where to begin, as for ZRANGEBYLEX; the number of keys
local time = redis.call('TIME')
local replication = redis.pcall('INFO', 'replication')
local is_replica = type(replication) == 'string' and string.find(replication, '\nrole:slave', 1, true)
local found = {}
for _, key in ipairs(redis.call('ZRANGEBYLEX', KEYS[1], ARGV[1], '+', 'LIMIT', 0, ARGV[2])) do
  local cells = redis.call('HGETALL', 'dblock:cells:' .. key)
  -- The server has deleted obsolete cells.
  if #cells == 0 and not is_replica then redis.pcall('ZREM', KEYS[1], key) end
  table.insert(found, key)
  table.insert(found, cells)
end
return {time[1] * 1000 + math.floor(time[2] / 1000), found}
