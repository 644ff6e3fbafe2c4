-- Stores a value again, unchanged. WAIT counts the replicas that have received the last write of its
-- own connection. After this script, that includes everything that the server has stored.
--
-- KEYS: what dblock knows of the server
local replication = redis.pcall('INFO', 'replication')
if type(replication) == 'string' and string.find(replication, '\nrole:slave', 1, true) then
  return redis.error_reply('READONLY dblock changes nothing on a replica')
end

local last = redis.call('HGET', KEYS[1], 'last')
if last then
  -- A full server refuses a script only if its first write needs memory.
  redis.call('PERSIST', KEYS[1])
  redis.call('HSET', KEYS[1], 'last', last)
end
