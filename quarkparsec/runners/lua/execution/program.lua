-- Runs translated programs.

local host, parts = ...
local gas, values, tables, functions = parts.gas, parts.values, parts.tables, parts.library.functions
local sent = parts.library.sent
local load, xpcall, error, type, information = load, xpcall, error, type, debug.getinfo

local known -- the facts that the program has asked for

-- What the translation calls `__op`.
local operations = values.operations
operations.pay, operations.enter, operations.leave = gas.pay, gas.enter, gas.leave
operations.get, operations.set, operations.length = tables.get, tables.set, tables.length
operations.table, operations.fill = tables.new, tables.fill

function operations.closure(captured, made_function)
  gas.grow(2 + 4 * captured)
  return made_function
end

function operations.fact(name)
  local value = known[name]
  if value == nil then
    value = gas.ask(host.fact, name)
    known[name] = value
  end
  return value
end

local function begin(program, name, words, ...)
  gas.grow(words)
  local own = {}
  program(operations, functions, own)
  return sent(own[name](...))
end

-- The line of the program where an error has happened. 0 if it hadn't begun, or has returned. An exception that
-- Python has raised before the bridge could catch it isn't the program's, and is passed on.
local function locate(reason)
  if type(reason) == "userdata" then return reason end
  local level, at = 2, information(2, "Sl")
  while at do
    if at.source == "=contract" then return at.currentline end
    level = level + 1
    at = information(level, "Sl")
  end
  return 0
end

local function ended(...)
  host.ended(gas.remaining(), ...)
end

-- Runs one of a program's functions. The arguments are an allowance of gas, the program, the function's name, the words
-- of memory that its arguments take, and these. Python gets what is left of the last allowance, whether the function has
-- returned, and what; or the line where it failed.
local function run(allowance, ...)
  gas.open(allowance)
  known = {}
  ended(xpcall(begin, locate, ...))
end

-- Python runs a program by asking for the text of this table. runtime.py says why.
local runner = setmetatable({}, {__tostring = function()
  run(host.begun())
  return ""
end})

-- A translated program as a function, or nil if Lua can't take it. A lack of memory says nothing about the program.
local function compile(text)
  local program, reason = load(text, "=contract", "t", {})
  if reason == "not enough memory" then error(reason, 0) end
  return program
end

return {runner = runner, compile = compile}
