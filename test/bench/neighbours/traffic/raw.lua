-- Sends the bytes of the file in the first argument as each request, and counts responses as JSON.
-- Each request replaces the word COUNT, if the file has it, with its own number.
function init(args)
  local text = assert(io.open(args[1], "rb")):read("*a")
  local first, last = text:find("COUNT", 1, true)
  if first == nil then
    -- Without a function `request`, wrk formats one request, and never copies it.
    wrk.format = function() return text end
    return
  end
  local before, after, count = text:sub(1, first - 1), text:sub(last + 1), 0
  request = function()
    count = count + 1
    return before .. count .. after
  end
end

function done(summary)
  local e = summary.errors
  io.write(string.format('{"done":%d,"bytes":%.0f,"refused":%d,"broken":%d,"seconds":%f}\n',
    summary.requests - e.status, summary.bytes, e.status, e.connect + e.read + e.write, summary.duration / 1e6))
end
