-- The variable HOSTS, if it is set, lists pairs of a Host header and its share of the calls.
local function spread(hosts)
  local deck = {}
  for host, share in hosts:gmatch("(%S+) (%S+)") do
    wrk.headers["Host"] = host
    local text = wrk.format()
    for _ = 1, math.ceil(share * 100000) do deck[#deck + 1] = text end
  end
  request = function() return deck[math.random(#deck)] end
end

-- The arguments are the body and, for calls that each need an invocation id, the prefix of those ids.
-- Without a body, the requests are GETs.
function init(args)
  if args[1] == nil then return end
  wrk.method = "POST"
  wrk.body = args[1]
  if os.getenv("HOSTS") then return spread(os.getenv("HOSTS")) end
  if args[2] == nil then return end
  wrk.headers["amz-sdk-invocation-id"] = args[2] .. "-COUNT"
  local before, after = wrk.format():match("(.*)COUNT(.*)")
  local count = 0
  request = function()
    count = count + 1
    return before .. count .. after
  end
end

function done(summary, latency)
  local e = summary.errors
  io.write(string.format('{"calls":%d,"perSecond":%.0f,"failed":%d,"p50Ms":%.3f,"p99Ms":%.3f,"maxMs":%.1f}\n',
    summary.requests, summary.requests / summary.duration * 1e6, e.connect + e.read + e.write + e.status + e.timeout,
    latency:percentile(50) / 1e3, latency:percentile(99) / 1e3, latency.max / 1e3))
end
