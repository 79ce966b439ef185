-- Numbers and strings.
--
-- Numbers are Lua's integers as far as these go. Beyond, a number is a string of 40 bytes that begins with
-- `host.mark`, and no other string may look like that. So numbers are equal if Lua says so, and they can be keys.
-- Python calculates with them.

local host, parts = ...
local gas, big_number_price, joined_item_price = parts.gas, host.prices.big_number, host.prices.joined_item
local stop, fail, pay, grow, pay_for_reading = gas.stop, gas.fail, gas.pay, gas.grow, gas.pay_for_reading
local type, select, concat = type, select, table.concat
local integer_type, least, greatest = math.type, math.mininteger, math.maxinteger
local sub, rep, pack, unpack = string.sub, string.rep, string.pack, string.unpack

local MARK, MARK_BYTES <const>, NUMBER_BYTES <const> = host.mark, 7, 40
local POSITIVE, NEGATIVE = MARK .. "\1" .. rep("\0", 24), MARK .. "\0" .. rep("\xff", 24) -- before 64 bits

-- --- types

local function is_number(value)
  return integer_type(value) == "integer"
    or type(value) == "string" and #value == NUMBER_BYTES and sub(value, 1, MARK_BYTES) == MARK
end

local function type_of(value)
  return is_number(value) and "number" or type(value)
end

-- An integer as a string of 40 bytes, and back.
local function long_form(number)
  return (number < 0 and NEGATIVE or POSITIVE) .. pack(">i8", number)
end

local function short_form(key)
  local start = #key == NUMBER_BYTES and sub(key, 1, 32)
  if start == POSITIVE or start == NEGATIVE then
    local number = unpack(">i8", key, 33)
    if (number >= 0) == (start == POSITIVE) then return number end
  end
  return key
end

-- A place or a count. A number beyond Lua's integers is as good as the last of them.
local function position(value, default)
  if integer_type(value) == "integer" then return value end
  if value == nil and default then return default end
  if not is_number(value) then fail("a number expected, not " .. type_of(value)) end
  return sub(value, MARK_BYTES + 1, MARK_BYTES + 1) == "\0" and least or greatest
end

-- A string that could be taken for a number has one more byte inside of programs. Every string that a program makes
-- passes through `made`, and `content` gives it back.
local function is_ambiguous(content)
  return #content >= NUMBER_BYTES and sub(content, 1, MARK_BYTES) == MARK
end

local function made(content)
  return is_ambiguous(content) and content .. "\0" or content
end

local function content(value)
  if type(value) == "string" and #value < NUMBER_BYTES then return value end
  if type(value) ~= "string" or is_number(value) then fail("a string expected, not " .. type_of(value)) end
  if not is_ambiguous(value) then return value end
  pay_for_reading(#value)
  return sub(value, 1, -2)
end

local function text_of(value)
  if integer_type(value) == "integer" then return value .. "" end
  if type(value) ~= "string" then fail("a string or a number expected, not " .. type_of(value)) end
  if #value < NUMBER_BYTES then return value end
  if not is_number(value) then return content(value) end
  pay(big_number_price)
  return host.digits(value)
end

-- Joins strings and numbers from a table.
local function join(parts_of_it, count, separator)
  local bytes = 0
  pay(count * joined_item_price)
  for i = 1, count do
    local part = text_of(parts_of_it[i])
    parts_of_it[i], bytes = part, bytes + #part + #separator
  end
  grow(bytes // 32 + 2)
  return made(concat(parts_of_it, separator, 1, count))
end

-- --- operators

local operations = {is_number = is_number}

-- What Python has calculated, unless that has failed.
local function result_of(value)
  if value == nil then stop() end
  return value
end

-- `small` returns false or nil if its result might not be an integer.
local function arithmetic(name, small)
  local big = host[name]
  operations[name] = function(a, b)
    if integer_type(a) == "integer" and integer_type(b) == "integer" then
      local result = small(a, b)
      if result then return result end
    end
    pay(big_number_price)
    return result_of(big(a, b))
  end
end

arithmetic("add", function(a, b)
  local sum = a + b
  return (a ~ sum) & (b ~ sum) >= 0 and sum
end)
arithmetic("subtract", function(a, b)
  local difference = a - b
  return (a ~ b) & (a ~ difference) >= 0 and difference
end)
arithmetic("multiply", function(a, b)
  local product = a * b
  if a < 1 << 31 and a > -1 << 31 and b < 1 << 31 and b > -1 << 31 then return product end
  return b ~= least and (a == 0 or product // a == b and product % a == 0) and product
end)
arithmetic("divide", function(a, b) return (b > 0 or b < -1) and a // b end)
arithmetic("remainder", function(a, b) return b ~= 0 and a % b end)
arithmetic("bit_and", function(a, b) return a >= 0 and b >= 0 and a & b end)
arithmetic("bit_or", function(a, b) return a >= 0 and b >= 0 and a | b end)
arithmetic("bit_xor", function(a, b) return a >= 0 and b >= 0 and a ~ b end)
arithmetic("shift_left", function(a, b)
  local shifted = a << b
  return a >= 0 and b >= 0 and b < 63 and shifted >= 0 and shifted >> b == a and shifted
end)
arithmetic("shift_right", function(a, b) return a >= 0 and b >= 0 and a >> b end)

function operations.negate(a) return operations.subtract(0, a) end
function operations.bit_not(a)
  pay(big_number_price)
  return result_of(host.bit_not(a))
end

local function less(a, b)
  if integer_type(a) == "integer" and integer_type(b) == "integer" then return a < b end
  pay(big_number_price)
  if type(a) == "string" and type(b) == "string" then pay_for_reading(#a + #b) end
  return result_of(host.less(a, b))
end
operations.less = less
function operations.greater(a, b) return less(b, a) end
function operations.at_most(a, b) return not less(b, a) end
function operations.at_least(a, b) return not less(a, b) end

local function equal(a, b)
  if type(a) == "string" and #a > NUMBER_BYTES then pay_for_reading(#a) end
  return a == b
end
operations.equal = equal
function operations.different(a, b) return not equal(a, b) end

-- What decides an `if`. Lua takes 0 for true, which a Solidity programmer doesn't expect.
function operations.truth(value)
  if value and value ~= true and is_number(value) then fail("a number isn't a condition; compare it") end
  return value
end

function operations.join(...)
  return join({...}, select("#", ...), "")
end

-- How often `for i = first, last, step` goes on after the first turn. Below 0 if there is none.
local function turns_of(first, last, step)
  if step == 1 and integer_type(first) == "integer" and integer_type(last) == "integer" then
    if first > last then return -1 end
    if last - first >= 0 then return last - first end
  end
  pay(big_number_price + host.prices.uneven_loop)
  return result_of(host.turns(first, last, step))
end

-- for i = first, last, step
function operations.count(first, last, step)
  if step == 0 then fail("a loop's step is 0") end
  local turns = turns_of(first, last, step)
  local add, current = operations.add, nil
  return function()
    if turns < 0 then return nil end
    turns = turns - 1
    current = current == nil and first or add(current, step)
    return current
  end
end

return {
  operations = operations, type_of = type_of, long_form = long_form, short_form = short_form, position = position,
  is_ambiguous = is_ambiguous, made = made, content = content, text_of = text_of, join = join,
  NUMBER_BYTES = NUMBER_BYTES,
}
