-- What programs can use by name. library.py has the functions that need the host.

local host, parts = ...
local gas, values, tables = parts.gas, parts.values, parts.tables
local ask, fail, grow = gas.ask, gas.fail, gas.grow
local content, made, position = values.content, values.made, values.position
local truth, is_number, get = values.operations.truth, values.operations.is_number, tables.get
local type, next, select, integer_type = type, next, select, math.type
local sub, byte, char = string.sub, string.byte, string.char

local functions = {
  type = values.type_of,
  ipairs = tables.each_item, pairs = tables.each_pair,
  ["table.insert"] = tables.insert, ["table.remove"] = tables.remove,
  ["table.concat"] = tables.concat, ["table.sort"] = tables.sort,
}

function functions.tostring(value)
  if value == nil then return "nil" end
  if type(value) == "boolean" then return value and "true" or "false" end
  return made(values.text_of(value))
end

functions["string.sub"] = function(value, first, last)
  local part = sub(content(value), position(first, 1), position(last, -1))
  grow(#part // 32 + 2)
  return made(part)
end

functions["string.byte"] = function(value, index)
  return (byte(content(value), position(index, 1)))
end

functions["string.char"] = function(...)
  local codes, count = {...}, select("#", ...)
  for i = 1, count do
    local value = codes[i]
    if integer_type(value) ~= "integer" or value < 0 or value > 255 then fail("a byte is a number from 0 to 255") end
  end
  grow(count // 32 + 2)
  return made(char(...))
end

-- The host gets a copy of each value. The same long string could be given many times, so there is a limit for all.
local function sent(...)
  local given, bytes = {...}, 0
  for i = 1, select("#", ...) do
    local value = given[i]
    if type(value) == "string" then bytes = bytes + #value end
  end
  if bytes > host.sent_bytes_max then fail("these values are too long") end
  gas.pay_for_reading(bytes)
  return ...
end

-- Data that comes from the host takes memory, too.
local function keep(...)
  local received = {...}
  for i = 1, select("#", ...) do
    local value = received[i]
    local kind = type(value)
    if kind == "table" then grow(3 + 4 * #value) end
    if kind == "string" and not is_number(value) then grow(#value // 32 + 2) end
  end
  return ...
end

for name, service in next, host.services do
  functions[name] = function(...) return keep(ask(service, sent(...))) end
end

-- To a contract, or to { to = contract, value = wei, gas = limit }.
for _, name in next, {"call", "try"} do
  local service = host.services[name]
  functions[name] = function(to, ...)
    local value, limit
    if type(to) == "table" then to, value, limit = get(to, "to"), get(to, "value"), get(to, "gas") end
    return keep(ask(service, to, value, limit, sent(...)))
  end
end

for _, name in next, {"assert", "require"} do
  local service = host.services[name]
  functions[name] = function(condition, ...)
    if truth(condition) then return condition end
    ask(service, sent(...))
  end
end

local facts, groups = host.facts, {}
for _, names in next, {functions, facts} do
  for name in next, names do
    local group = string.match(name, "(%w+)%.")
    if group then groups[group] = true end
  end
end

return {functions = functions, facts = facts, groups = groups, sent = sent}
