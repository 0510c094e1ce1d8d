-- Shows Ringroad's frames in Wireshark. dataplane/core/frame.h describes the format.
--
--   ringroad capture -w - | tshark -X lua_script:tools/dissector/ringroad.lua -r - -V
--
-- Of an encrypted frame, only the header is readable. For another UDP port than 8801, use
-- "Decode As", or tshark's -d udp.port==PORT,ringroad.
local ringroad = Proto("ringroad", "Ringroad")

local frame_kinds = { "hello", "data", "handshake", "beacon", "echo" }
local record_kinds = { "message", "fragment", "outcome", "ack", "window", "ping", "close", "hello",
                       "run", "credit" }
local HEADER_BYTES, SLOT_BYTES, CHECKSUM_BYTES = 32, 16, 4

-- Each field has a name, an offset and a size in bytes.
local header = {
  { "version", 0, 1 }, { "kind", 1, 1 }, { "lane", 2, 1 }, { "key_epoch", 3, 1 },
  { "source", 4, 2 }, { "destination", 6, 2 }, { "destination_session", 8, 4 }, { "slots", 12, 2 },
  { "padding", 14, 1 }, { "flags", 15, 1 }, { "packet", 16, 8 }, { "bytes", 24, 4 },
  { "source_session", 28, 4 },
}
local priority = { "priority", 1, 1 }
local message_type, sequence = { "type", 4, 4 }, { "sequence", 8, 4 }
local records = {
  message = { priority, { "flags", 2, 2 }, message_type, sequence, { "length", 12, 4 } },
  fragment = { priority, { "flags", 2, 2 }, message_type, sequence, { "message_length", 12, 4 },
               { "offset", 16, 4 }, { "length", 20, 4 } },
  outcome = { priority, { "outcome", 2, 2 }, { "first", 4, 4 }, { "count", 8, 4 } },
  ack = { { "ranges", 1, 1 }, { "stalled", 2, 1 }, { "ring_share", 3, 1 },
          { "waited_ns", 4, 4 }, { "largest", 8, 8 } },
  window = { priority, { "message_limit", 4, 4 }, { "byte_limit", 8, 8 } },
  ping = { { "extensions", 8, 8 } },
  close = { { "reason", 2, 2 } },
  hello = { { "protocol", 2, 2 }, { "message_bytes_max", 4, 4 }, { "fragments_max", 8, 4 },
            { "frame_bytes_max", 12, 4 } },
  run = { priority, { "count", 2, 2 }, message_type, sequence, { "length", 12, 4 } },
  credit = { priority, { "flags", 2, 1 }, { "block_order", 3, 1 }, message_type,
             { "messages", 8, 4 }, { "bytes", 12, 4 }, { "note", 16, 4 }, { "epoch", 20, 4 } },
}

local fields = {}
local function declare(prefix, layout)
  for _, field in ipairs(layout) do
    local name = prefix .. field[1]
    local names = name == "ringroad.kind" and frame_kinds or nil
    fields[name] = ProtoField["uint" .. math.floor(8 * field[3])](name, field[1], base.DEC, names)
  end
end
declare("ringroad.", header)
for kind, layout in pairs(records) do declare("ringroad." .. kind .. ".", layout) end
ringroad.fields = fields

local function show(tree, bytes, prefix, layout)
  for _, field in ipairs(layout) do
    tree:add_le(fields[prefix .. field[1]], bytes:range(field[2], field[3]))
  end
end

local function slots_of(kind, frame, at)
  if kind == "ack" then return 1 + math.floor((frame(at + 1, 1):uint() + 1) / 2) end
  if kind == "credit" then return 4 end
  return kind == "fragment" and 2 or 1
end

-- Returns the kinds of the records. A capture may have cut the frame short.
local function show_records(tree, frame)
  local kinds, at = {}, HEADER_BYTES
  local last = math.min(frame:len(), HEADER_BYTES + frame(12, 2):le_uint() * SLOT_BYTES)
  while at + SLOT_BYTES <= last do
    local kind = record_kinds[frame(at, 1):uint()]
    local size = slots_of(kind, frame, at) * SLOT_BYTES
    if kind == nil or at + size > last then break end
    local record = frame(at, size)
    show(tree:add(record, kind), record, "ringroad." .. kind .. ".", records[kind])
    if kinds[#kinds] ~= kind then kinds[#kinds + 1] = kind end
    at = at + size
  end
  local payload_bytes = frame:len() - at - frame(14, 1):uint() - CHECKSUM_BYTES
  if payload_bytes > 0 then tree:add(frame(at, payload_bytes), "payloads") end
  return table.concat(kinds, ", ")
end

function ringroad.dissector(frame, info, root)
  if frame:len() < HEADER_BYTES or frame(0, 1):uint() ~= 1 then return 0 end
  local tree = root:add(ringroad, frame())
  show(tree, frame(), "ringroad.", header)
  local contents = frame(3, 1):uint() ~= 0 and "encrypted" or show_records(tree, frame)
  info.cols.protocol = "Ringroad"
  info.cols.info = string.format("node %d to %d, %s: %s", frame(4, 2):le_uint(),
    frame(6, 2):le_uint(), frame_kinds[frame(1, 1):uint()] or "unknown", contents)
  return frame:len()
end

DissectorTable.get("udp.port"):add(8801, ringroad)
