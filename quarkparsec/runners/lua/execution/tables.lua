-- Tables whose behaviour depends on nothing but the program.
--
-- A table keeps its list in the integer keys from 1 on, without holes: GONE stands where an item was deleted. All
-- other keys are strings; so are other numbers, in their long form. So the length of a list is certain, and nobody
-- can choose numbers that Lua stores in one place, which makes a table slow. A deleted key also keeps GONE, because
-- Lua would rebuild a full table each time that one key is deleted and another one is set.

local host, parts = ...
local gas, values, prices = parts.gas, parts.values, host.prices
local fail, pay, grow = gas.fail, gas.pay, gas.grow
local type_of, long_form, short_form = values.type_of, values.long_form, values.short_form
local position, NUMBER_BYTES = values.position, values.NUMBER_BYTES
local truth, less = values.operations.truth, values.operations.less
local type, next, select, integer_type = type, next, select, math.type

local BYTES_PER_GAS <const> = 64 -- of keys: Lua reads all of them, slowly
local GONE = {}
local NUMBERS, LONGEST = {}, {} -- keys under which a table says that it has other numbers as keys, and had a longer list

local function check_table(value)
  if type(value) ~= "table" then fail("a table expected, not " .. type_of(value)) end
  return value
end

-- For what isn't a table, or for a long key. The callers test that themselves, which saves most accesses a call.
local function check_access(object, key)
  if type(object) ~= "table" then fail("only tables have fields, not " .. type_of(object)) end
  pay(#key // BYTES_PER_GAS)
end

local function get(object, key)
  if type(object) ~= "table" or type(key) == "string" and #key > NUMBER_BYTES then check_access(object, key) end
  if key == nil then return nil end
  local value = object[key]
  if value == nil and object[NUMBERS] and integer_type(key) then value = object[long_form(key)] end
  if value == GONE then return nil end
  return value
end

-- Deletes the last item of a list, and what was deleted before it. Lua keeps the room.
local function shorten(list, last)
  if last > (list[LONGEST] or 0) then list[LONGEST] = last end
  repeat
    list[last] = nil
    last = last - 1
  until list[last] ~= GONE
end

-- After a list has grown to `last`: items that were set before their turn follow.
local function continue_list(list, last)
  while true do
    local key = long_form(last + 1)
    local value = list[key]
    if value == nil or value == GONE then return end
    pay(prices.field)
    last = last + 1
    list[key], list[last] = GONE, value
  end
end

local function set(object, key, value)
  if type(object) ~= "table" or type(key) == "string" and #key > NUMBER_BYTES then check_access(object, key) end
  local is_integer = integer_type(key)
  if is_integer then
    if object[key] ~= nil then -- an item of the list
      if value ~= nil then
        object[key] = value
      elseif object[key + 1] == nil then
        shorten(object, key)
      else
        object[key] = GONE
      end
      return
    end
    if value ~= nil and (key == 1 or key > 1 and object[key - 1] ~= nil) then -- the next item
      grow(4)
      object[key] = value
      if object[NUMBERS] then continue_list(object, key) end
      return
    end
    key = long_form(key)
  elseif type(key) ~= "string" then
    fail("keys are strings and numbers, not " .. type_of(key))
  end
  if object[key] == nil then
    if value == nil then return end
    grow(5)
    if is_integer then object[NUMBERS] = true end
  elseif value == nil then
    value = GONE
  end
  object[key] = value
end

-- A table constructor. `raw` has `items` items and `fields` named fields; a call at the end has given more items.
local function new(items, fields, raw, ...)
  local count = items + select("#", ...)
  grow(3 + 4 * count + 5 * fields)
  if count > items then
    local more = {...}
    for i = items + 1, count do raw[i] = more[i - items] end
  end
  for i = 1, count do
    if raw[i] == nil then raw[i] = GONE end
  end
  if raw[count] == GONE then shorten(raw, count) end
  return raw
end

-- [key] = value in a table constructor.
local function fill(object, keys_and_values, count)
  for i = 1, 2 * count, 2 do set(object, keys_and_values[i], keys_and_values[i + 1]) end
  return object
end

local function length(value)
  return #(type(value) == "table" and value or values.content(value))
end

-- --- for loops

local function each_item(list)
  check_table(list)
  local i = 0
  return function()
    i = i + 1
    local value = get(list, i)
    if value ~= nil then return i, value end
  end
end

-- In a fixed order: the list, then other numbers, then strings.
local function each_pair(object)
  local items, keys, count, seen, bytes = #check_table(object), {}, 0, 0, 0
  for key, value in next, object do
    seen = seen + 1
    if type(key) == "string" and value ~= GONE then
      count = count + 1
      keys[count], bytes = key, bytes + #key
    end
  end
  pay((seen + (object[LONGEST] or 0) // 8) * prices.sorted_item + bytes // BYTES_PER_GAS)
  if count > 1 then pay(prices.sorting) end
  local order = count > 1 and gas.ask(host.sort, keys) or {1}
  local i = 0
  return function()
    while i < items + count do
      i = i + 1
      local key = i > items and short_form(keys[order[i - items]]) or i
      local value = get(object, key)
      if value ~= nil then return key, value end
    end
  end
end

-- --- lists

local function insert(list, index, value)
  local count = #check_table(list)
  if value == nil then index, value = count + 1, index end
  index = position(index)
  if value == nil then fail("nil can't be inserted") end
  if index < 1 or index > count + 1 then fail("the list has no such place") end
  pay(count + 1 - index)
  set(list, count + 1, value)
  for i = count, index, -1 do list[i + 1] = list[i] end
  list[index] = value
end

local function remove(list, index)
  local count = #check_table(list)
  index = position(index, count)
  if count == 0 and index == 0 then return nil end
  if index < 1 or index > count then fail("the list has no such place") end
  pay(count - index)
  local value = get(list, index)
  for i = index, count - 1 do list[i] = list[i + 1] end
  shorten(list, count)
  return value
end

local function concat(list, separator)
  local copy, count = {}, #check_table(list)
  pay(count * prices.operator)
  for i = 1, count do copy[i] = get(list, i) end
  return values.join(copy, count, values.text_of(separator or ""))
end

-- A merge sort: the same comparisons everywhere, and never many more than needed. Equal items keep their order.
local function sort(list, is_before)
  is_before = is_before or less
  local count = #check_table(list)
  grow(count)
  local from, to, width = {}, {}, 1
  for i = 1, count do
    from[i] = list[i]
    if from[i] == GONE then fail("a list with holes can't be sorted") end
  end
  while width < count do
    pay(count * (prices.operator + prices.field))
    for start = 1, count, 2 * width do
      local a, a_end, b = start, start + width, start + width
      local b_end = b + width > count and count + 1 or b + width
      for i = start, b_end - 1 do
        if a < a_end and (b >= b_end or not truth(is_before(from[b], from[a]))) then
          to[i], a = from[a], a + 1
        else
          to[i], b = from[b], b + 1
        end
      end
    end
    from, to, width = to, from, 2 * width
  end
  for i = 1, count do set(list, i, from[i]) end
end

return {
  get = get, set = set, new = new, fill = fill, length = length, each_item = each_item, each_pair = each_pair,
  insert = insert, remove = remove, concat = concat, sort = sort,
}
