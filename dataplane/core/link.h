// A link: the conversation between this node and one peer. It turns messages into frames and back
// over a path that loses, repeats, reorders and damages them, and says of each message how it
// ended.
//
// Pure: it has no clock, socket, thread or randomness of its own; it is fed frames and the time,
// and hands frames back. Owned by one io lcore. Nothing is allocated after construction.
//
// Guarantees, for each direction and priority: messages arrive whole, at most once, and in order.
// Each accepted message has exactly one outcome. It is kDelivered only if the peer's endpoint took
// the message. Priorities are independent. A message that waits for its receiver stalls its own
// priority only.
//
// Invariant: every accepted message is in exactly one of: queued, in flight, lost and queued again,
// ended. Invariant: packet numbers never repeat in a session. Invariant: held buffers never exceed
// LinkConfig::held_frames_max.
//
// A link to a peer may have several lanes. Each is an object of this class, with a number that its
// frames name. Lane 0 leads: the others open, close and get their secrets by follow().
//
// It does not choose a path, close frames (FrameSeal does), or talk to applications.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "dataplane/base/prng.h"
#include "dataplane/core/aead_seal.h"
#include "dataplane/core/congestion.h"
#include "dataplane/core/frame_codec.h"
#include "dataplane/core/held_frames.h"
#include "dataplane/core/link_types.h"
#include "dataplane/core/path_size.h"
#include "dataplane/core/queue_limit.h"
#include "dataplane/core/reassembly.h"
#include "dataplane/core/receive_stream.h"
#include "dataplane/core/received_packets.h"
#include "dataplane/core/send_stream.h"
#include "dataplane/core/sent_packets.h"

namespace ringroad {

class MessageTrace;

HelloRecord hello_of(const LinkConfig& config);
// `offered` is the hello's packet number, of which the secret's name is left out.
HelloTerms terms_of(const HelloRecord& record, std::uint64_t offered);

// What lane 0 of a link tells the others.
struct LinkLead {
  std::uint32_t lanes = 0;  // of its session; 0: it is not up
  Nanos began;              // that session
  bool is_sealed = false;
  Nanos dead_after;
  LinkSecret secret;  // the latest; with id 0: none
  bool sends_with_secret = false;
  Nanos secret_end = kNever;
  std::uint32_t secrets_ended = 0;  // how often it has forgotten them all
};

class Link {
 public:
  // `sink` outlives the link, and its methods may call offer() and note_credit() on this link, and
  // nothing else of it that changes it. `memory` is for its tables; null: the heap.
  Link(const LinkConfig& config, LinkSink& sink, Prng prng, Nanos now,
       std::unique_ptr<TableMemory> memory = nullptr);
  ~Link();
  Link(const Link&) = delete;
  Link& operator=(const Link&) = delete;

  // Queues a message. The payload must stay put until its outcome. A note is refused as
  // kNotConnected unless LinkSink::on_offer() has said that the peer has credit.
  [[nodiscard]] SendResult offer(const OutboundMessage& message);
  // Queues messages in order, as long as they are of the first one's flow and none is refused.
  // Returns how many were accepted. `refusal` says why the next one was not; kAccepted: it is of
  // another flow, or there is none.
  [[nodiscard]] std::uint32_t offer_burst(std::span<const OutboundMessage> messages,
                                          SendResult& refusal);

  // Frames whose source and destination nodes name this link, as they came off the wire. Takes a
  // run of them from the front, at least one, and returns how many. It sets their results. The run
  // is decrypted and checked, then its messages are delivered, and then its frames are recorded.
  [[nodiscard]] std::size_t on_frames(std::span<ReceivedFrame> frames, const FrameArrival& arrival,
                                      Nanos now);
  // A run of one frame.
  void on_frame(ReceivedFrame& frame, Nanos now, const FrameArrival& arrival = {}) {
    (void)on_frames({&frame, 1}, arrival, now);
  }

  // Writes the next frames to send, and returns how many: fewer than `slots` has only if there is
  // nothing more to send now. Packs as many messages as fit, most urgent priority first.
  // With kFeatureWaits, `now` includes the caller's work since its pass began, so it may be later
  // than the time of the next call. The frames must leave within CongestionWindow::kBurstWaitMax.
  std::size_t poll_frames(Nanos now, const FrameSlots& slots);
  // A run of one frame. Returns its size, or 0.
  std::size_t poll_frame(Nanos now, std::span<std::byte> out,
                         FrameReader reader = FrameReader::kThisCore) {
    return poll_frames(now, {.frames = {&out, 1}, .reader = reader}) == 0 ? 0 : out.size();
  }

  // The sink has credit records, which frames will fetch with LinkSink::poll_credit(). Unless they
  // are urgent, they may wait for a delayed acknowledgement. The end of a session forgets this.
  void note_credit(bool is_urgent) {
    if (is_up())
      credit_due_ = std::max(credit_due_, is_urgent ? CreditDue::kNow : CreditDue::kSoon);
  }

  // Cheap: whether poll_frame would return a frame now, deadlines aside.
  bool has_work() const;

  // Runs timers that are due: loss, probes, keepalive, dead peer, hello. Call when
  // now >= next_deadline(), or every pass of the loop; then poll_frame.
  void on_time(Nanos now);
  // Not for the sink, while it is called.
  Nanos next_deadline() const {
    if (deadline_stale_) deadline_ = find_deadline();
    deadline_stale_ = false;
    return deadline_;
  }

  // Delivers the messages again that an endpoint was too busy to take. Returns how many messages
  // were taken.
  std::uint32_t redeliver(Nanos now);
  bool has_stalled() const { return waiting_mask_ != 0; }

  // For an owner that is gone, and whose memory will be freed: its messages end now, as kNotSent,
  // or as kUnknown if they had left. Empty, cancelled ones take their place, so that the order
  // holds.
  void forget_owner(std::uint16_t owner);

  // Says goodbye: in-flight messages end as kUnknown, queued ones as kNotSent. The next poll_frame
  // yields the close frame. `is_last_word`: the sink will have delivered nothing but what it said.
  // Then, if the peer knows of all that, its messages in flight end as kNotSent, too.
  void close(Nanos now, bool is_last_word = false);
  // Whether none of our messages is unresolved, and the peer knows the outcomes of its own. Leaves
  // out priority 0, which never rests.
  bool is_settled() const;
  // Drops the session and says hello again. `is_told_all`: the peer has delivered nothing that it
  // has not told.
  [[gnu::cold]] void reset(Nanos now, bool is_told_all = false);
  // In place of LinkConfig::dead_after, from now on.
  void set_dead_after(Nanos dead_after);
  // The silence before a ping, from now on. LinkConfig::keepalive_interval is the least.
  void set_keepalive_interval(Nanos interval);
  // Frames take no more messages than this from now on, from 1 to kBatchMessagesMax. With 1, a
  // measurement decides how long frames are.
  void set_frame_messages_max(std::uint16_t messages);

  // A secret that control has agreed on with the peer. One of the two ends sends with it at once,
  // the other when it has seen that the first one does. The secret before opens frames for
  // kSecretRetires after that. Session, windows and messages go on.
  [[gnu::cold]] void install_secret(const LinkSecret& secret, bool sends, Nanos now);
  // Forgets all secrets. An encrypted session ends at once and without a goodbye; the link says
  // hello again and comes up with the next secret.
  [[gnu::cold]] void end_secrets(Nanos now);
  // Sends some bytes, from 16 to kHandshakeBytesMax, to the peer's control process: once, and
  // perhaps in vain. False when the peer has not said hello, or others still wait to leave.
  [[nodiscard]] bool send_handshake(std::span<const std::byte> bytes);
  // An encrypting peer is there, and the two ends have no secret in common.
  bool wants_secret() const { return wants_secret_; }
  // Whether this session's frames are encrypted.
  bool is_sealed() const { return is_up() && seal_ != &checksum_; }
  // By its latest hello, the peer encrypts and this end does not, or the reverse.
  bool encrypts_otherwise() const { return encrypts_otherwise_; }
  // The peer was refused, because its release is too old. This holds until it has been upgraded.
  bool is_peer_outdated() const { return is_peer_outdated_; }

  // Of lane 0: how many lanes its session has (0: it is not up), since when, and all of that.
  std::uint32_t lanes() const { return is_up() ? lanes_ : 0; }
  Nanos began() const { return began_; }
  [[gnu::cold]] LinkLead lead() const;
  // Of another lane. It is closed unless lane 0's session has it. A session of its own ends if it
  // is older than that one: the peer may have come back.
  [[gnu::cold]] void follow(const LinkLead& first, Nanos now);

  // How many bytes are worth having unresolved toward the peer: more would wait for milliseconds.
  // Ask often, at best when what could leave has left.
  std::uint64_t queue_bytes(Nanos now);

  // Since when the peer owes a sign of life: begins anew with each of its frames. kNever: it owes
  // none, or the link is not up.
  Nanos owed_since() const { return is_up() && is_owed_ ? owed_since_ : kNever; }
  // When the latest frame of this session came; meaningless while the link is not up.
  Nanos last_received() const { return last_received_; }
  // Frames take another way from now on: asks at once for what may have got lost on the old one. If
  // nothing is under way, it sends a word, so that the peer sees the new way.
  void on_new_way();
  // Whether both ends of this session answer echoes.
  bool has_echoes() const { return is_up() && uses(kExtensionEchoes); }
  // Writes a frame for a path of the caller's choice, and returns its size. Needs has_echoes().
  [[gnu::cold]] std::size_t write_echo(Echo echo, std::span<std::byte> out);

  LinkState state() const { return state_; }
  Backpressure backpressure(Priority priority) const;
  // Unresolved messages at this priority: queued or in flight.
  std::uint32_t unresolved(Priority priority) const {
    return priority.value < kPriorities ? send_[priority.value].unresolved() : 0;
  }
  // Whether messages of this priority with at least so many bytes have yet to leave for the first
  // time.
  bool has_unsent(Priority priority, std::uint64_t bytes = 0) const {
    return send_[priority.value].has_unsent(bytes);
  }
  // Whether less urgent messages than of this priority wait for nothing but their turn.
  bool has_ready_behind(Priority priority) const { return ready() >> (priority.value + 1) != 0; }
  // 0: the link is not up, or has no congestion window.
  std::uint64_t congestion_window_bytes() const {
    return is_up() && congestion_.is_on() ? congestion_.bytes() : 0;
  }
  const LinkConfig& config() const { return config_; }
  const LinkStatistics& statistics() const { return statistics_; }
  // The longest message that it takes now; 0: not up.
  std::uint32_t message_bytes_max() const { return is_up() ? message_bytes_max_ : 0; }
  // The longest frame of this session, by the smaller end's limit, and the peer's own limit. 0: not
  // up.
  std::uint32_t frame_bytes_max() const { return is_up() ? agreed_frame_bytes_ : 0; }
  std::uint32_t peer_frame_bytes_max() const { return is_up() ? peer_limits_.frame_bytes_max : 0; }
  // The longest frames that are sent now: fewer bytes than agreed where the path carries no more,
  // or has not yet been seen to. 0: not up.
  std::uint32_t path_frame_bytes() const { return is_up() ? path_frame_bytes_ : 0; }
  // A router on the way has said so of a frame of ours, which named the session number `session`.
  [[gnu::cold]] void on_path_limit(SessionId session, std::uint32_t frame_bytes, Nanos now);

  // Tells `trace` of the traced messages in its frames, until the next call. Null: none are.
  void set_trace(MessageTrace* trace) { trace_ = trace; }
  // Whether a message of the peer, in the session that it named so, was delivered or refused.
  bool has_taken(std::uint32_t peer_session, Priority priority, std::uint64_t sequence) const {
    return peer_session_.value == peer_session && receive_[priority.value].expected > sequence;
  }

 private:
  static constexpr Nanos kAckDelay = microseconds(200);
  static constexpr int kHelloIntervalsMax = 16;      // as hellos get rarer
  static constexpr std::size_t kPostponedSlots = 4;  // an acknowledgement, an outcome, a window

  enum class CreditDue : std::uint8_t { kNo, kSoon, kNow };

  bool has_credit_due() const { return credit_due_ != CreditDue::kNo && uses(kExtensionCredit); }
  bool is_up() const { return state_ == LinkState::kUp; }
  // Masks have a bit a priority.
  static constexpr std::uint8_t bit(std::uint8_t priority) {
    return static_cast<std::uint8_t>(1u << priority);
  }
  static constexpr bool has(std::uint8_t mask, std::uint8_t priority) {
    return (mask & bit(priority)) != 0;
  }
  static constexpr void put(std::uint8_t& mask, std::uint8_t priority, bool is_in) {
    mask = static_cast<std::uint8_t>((mask & ~bit(priority)) | (is_in ? bit(priority) : 0));
  }

  // link.cc: offers, timers, ends of sessions
  void begin_change();
  Nanos find_deadline() const;
  void cancel(SendStream& stream, std::uint64_t sequence);
  // All messages without an outcome for which is_over(traits).
  template <typename IsOver>
  void cancel_if(IsOver is_over) {
    for (std::uint8_t p = 0; p < kPriorities; ++p) {
      SendStream& stream = send_[p];
      const std::uint64_t end = stream.tail;
      for (std::uint64_t at = stream.base; at < end; ++at) {
        const MessageTraits& message = stream.messages().traits(at);
        if (stream.is_resolved(at) || message.is_cancelled() || !is_over(message)) continue;
        cancel(stream, at);
      }
      refresh(p);
    }
  }
  bool has_told_all() const;
  Nanos dead_after() const;
  Nanos stream_ack_delay() const;
  Nanos probe_deadline() const;
  [[gnu::cold]] void send_probe();
  void expect_word(Nanos now);  // the peer owes us a sign of life
  void forgive_pause(Nanos now);
  [[gnu::cold]] void end_session(LinkState next, bool is_told_all = false);
  void report_outcome(const OutboundMessage& message, Outcome outcome);
  void refresh(std::uint8_t priority);
  [[gnu::cold]] void hold_back(std::uint8_t priority, Nanos now);
  void note_progress(std::uint8_t priority);
  [[gnu::cold]] void run_retries(Nanos now);

  // link_session.cc: who we talk to
  SessionId fresh_session();
  [[gnu::cold]] void start_connecting(Nanos now);
  [[gnu::cold]] void begin_session(Nanos now);
  Nanos first_round_trip(Nanos now) const;
  void reply_hello(SessionId own, SessionId peer);
  [[gnu::cold]] FrameError on_hello(const FrameHeader& header, const HelloRecord& record,
                                    Nanos now);
  FrameSeal* agreed_seal(std::uint64_t offered);
  // The session that a frame belongs to. A frame of the next one begins it.
  enum class FrameSession : std::uint8_t { kNone, kPresent, kNext };
  FrameSession session_of(const FrameHeader& header) const;
  bool has_offer() const { return uses(kExtensionFullFrames); }
  [[gnu::cold]] FrameError on_early_frame(const ReceivedFrame& frame, const FrameHeader& header,
                                          FrameSession session, Nanos now);
  [[gnu::cold]] std::size_t write_hello(std::span<std::byte> out);
  [[gnu::cold]] std::size_t write_close(std::span<std::byte> out);
  [[gnu::cold]] void note_candidate(SessionId peer, bool hears, const HelloRecord& record,
                                    std::uint64_t offered);
  [[gnu::cold]] std::size_t write_proof(std::span<std::byte> out);
  [[gnu::cold]] std::size_t write_handshake(std::span<std::byte> out);
  [[gnu::cold]] FrameError on_handshake(const FrameHeader& header, const ReceivedFrame& frame,
                                        Nanos now);
  [[gnu::cold]] FrameError on_echo(const FrameHeader& header, const ReceivedFrame& frame);
  FrameHeader data_header(SessionId peer, std::uint64_t packet_number) const;
  std::size_t finish_frame(FrameDraft& draft, std::span<std::byte> out, FrameHeader& header,
                           FrameSeal& seal);

  // link_path.cc: how long frames are
  void begin_path();
  void watch_path(Nanos now);
  void adopt_path();
  [[gnu::cold]] void size_frames();
  void limit_messages();
  void on_shorter_frames(Nanos now);
  [[gnu::cold]] bool is_stuck(Nanos now);
  bool is_keepable(const MessageTraits& message) const;
  bool exceeds_reserve(std::uint32_t length) const {
    return length > whole_bytes_max_ && length > std::uint64_t{peer_reserve_} * fragment_bytes_;
  }
  bool may_begin(const SendStream& stream) const;
  bool may_repeat(SendStream& stream) const;
  bool was_refused(const SentPacket& packet) const;
  [[gnu::cold]] std::size_t write_path_probe(Nanos now, std::span<std::byte> out);

  // link_window.cc: how many at a time
  void begin_window(Nanos now);
  void open_window(Nanos now);
  void note_sent(std::uint32_t bytes, Nanos now, bool repeats);
  void note_acked(const CongestionWindow::Acknowledgement& ack, Nanos now);
  std::uint32_t detect_lost(Nanos now);

  // link_send.cc: frames out
  // Priorities whose messages wait for nothing but the congestion window and its pace.
  std::uint32_t ready() const {
    const std::uint32_t mask = (lost_mask_ | new_mask_) & ~held_back_mask_;
    // Lost messages go first, or none goes.
    return repeats_left_ > 0 ? mask : mask & ~std::uint32_t{lost_mask_};
  }
  std::uint32_t sendable() const { return ready() & open_mask_; }
  [[gnu::cold]] std::size_t write_session_frame(std::span<std::byte> out);
  std::size_t write_frame(Nanos now, std::span<std::byte> out);
  bool put_controls(FrameDraft& draft, SentPacket& packet, Nanos now);
  bool may_ack_wait(const SentPacket& packet, bool repeats);
  void put_ack(FrameDraft& draft, SentPacket& packet, Nanos now);
  void put_windows(FrameDraft& draft, SentPacket& packet);
  void put_outcomes(FrameDraft& draft, SentPacket& packet);
  void put_credit(FrameDraft& draft, SentPacket& packet);
  void put_data(FrameDraft& draft, SentPacket& packet, Nanos now);
  [[gnu::cold]] bool put_lost(std::uint8_t priority, FrameDraft& draft, SentPacket& packet);
  bool put_new(std::uint8_t priority, FrameDraft& draft, SentPacket& packet);
  std::uint32_t put_messages(const MessageQueue& messages, const MessageTraits& message,
                             std::uint64_t first, std::uint64_t end, std::uint64_t credit,
                             FrameDraft& draft);
  [[gnu::cold]] static void put_pieces(const OutboundMessage& message, std::size_t offset,
                                       std::size_t length, FrameDraft& draft);
  [[gnu::cold]] bool put_repairs(std::uint8_t priority, FrameDraft& draft, SentPacket& packet);
  void cut_lost(SendStream& stream);
  void put_lost_fragment(std::uint8_t priority, FrameDraft& draft, SentPacket& packet);
  std::uint32_t first_fragment_min(const MessageTraits& message, bool fills,
                                   const FrameDraft& draft) const;
  std::uint32_t put_fragment(const MessageQueue& messages, const MessageTraits& message,
                             LostFragment fragment, std::uint32_t least, FrameDraft& draft);
  bool uses(std::uint64_t extension) const { return (extensions_ & extension) != 0; }

  // link_receive.cc: frames in
  struct Incoming;
  struct Run;
  bool continues_run(std::span<const std::byte> frame, const FrameShape& previous) const;
  FrameError open_frame(const ReceivedFrame& frame, Nanos now, FrameShape& shape);
  void process_run(Run& run, Nanos now);
  const std::byte* postpone_controls(const std::byte* controls, const std::byte* end, Nanos now);
  void process_records(Run& run, Incoming& in, Nanos now);
  std::uint32_t unresolved() const {
    std::uint32_t messages = 0;
    for (const SendStream& stream : send_) messages += stream.unresolved();
    return messages;
  }
  void note_asked(const FrameShape& shape, bool is_in_order, Nanos now);
  FrameDisposition settle(Incoming& in);
  void release_used(Run& run);
  [[gnu::cold]] void note_silence(Nanos now);

  // link_receive.cc: messages that arrive in order are delivered together
  std::size_t gather_room(Run& run, std::uint8_t priority, std::uint32_t type,
                          std::uint32_t sequence);
  void gather_messages(Run& run, const MessageRecord& first, std::uint32_t count,
                       const std::byte* payload, Incoming& in);
  void gather_fragment(Run& run, const FragmentRecord& record, const std::byte* payload,
                       Incoming& in);
  void deliver_gathered(Run& run);
  void hold_unfinished(Run& run);
  void deliver_pieces(const MessageRecord& record,
                      std::span<const std::span<const std::byte>> pieces,
                      std::span<Incoming* const> frames);
  void hold_pieces(const MessageRecord& record, std::span<const std::span<const std::byte>> pieces,
                   std::span<Incoming* const> frames);
  std::size_t deliver_burst(const InboundBurst& burst);

  // link_slots.cc: one message, and those that wait
  [[gnu::cold]] void on_busy(std::uint8_t priority, const MessageRecord& record,
                             const std::byte* payload, Incoming& in);
  void on_message_record(const MessageRecord& record, const std::byte* payload, Incoming& in);
  [[gnu::cold]] void on_early_message(ReceiveStream& stream, std::uint64_t sequence,
                                      const MessageRecord& record, const std::byte* payload,
                                      Incoming& in, bool is_busy = false);
  std::uint32_t hold_followers(const MessageRecord& first, std::uint32_t count,
                               const std::byte* payload, Incoming& in);
  std::uint32_t drain_burst(std::uint8_t priority, ReceiveStream& stream, bool& takes_bursts);
  bool is_in_window(const ReceiveStream& stream, std::uint64_t sequence,
                    const MessageRecord& record, Incoming& in);
  void count_duplicate(const MessageRecord& record) {
    statistics_.duplicate_messages += record.flags != kMarkNote;
  }
  void on_fragment_record(const FragmentRecord& record, const std::byte* payload, Incoming& in);
  std::uint32_t hold(Incoming& in, std::uint8_t priority, bool is_next, bool is_busy = false);
  bool copy_borrowed(Incoming& in);
  DeliverResult deliver(std::uint8_t priority, std::uint32_t type, std::uint16_t flags,
                        std::uint32_t length, std::span<const std::span<const std::byte>> pieces);
  void consume(std::uint8_t priority, ReceiveStream& stream, std::uint32_t count,
               std::uint64_t bytes, Outcome outcome);
  std::uint32_t drain(std::uint8_t priority, ReceiveStream& stream);
  void release_slot(ReceiveStream& stream, std::uint64_t sequence);
  void flush_outcomes();
  void update_windows(std::uint8_t priority);
  void drop_frame(std::uint32_t index);

  // link_controls.cc: what the peer says of our messages and frames
  void run_postponed();
  void on_control(const std::byte* record, Nanos now);
  void refresh_changed();
  void on_outcome_record(const OutcomeRecord& record);
  void on_ack_record(const std::byte* record, Nanos now);
  void report_round_trip();
  void on_window_record(const WindowRecord& record);
  void on_packet_acked(const SentPacket& packet);
  [[gnu::cold]] void on_packet_lost(const SentPacket& packet, Nanos now);
  // Queues the messages of a packet again. Returns how many messages and fragments that are.
  [[gnu::cold]] std::uint32_t send_again(const SentPacket& packet);

  // link_trace.cc: traced messages
  std::optional<OutboundMessage> traced_message(const SentPacket& packet) const;
  [[gnu::cold]] std::size_t finish_traced(const SentPacket& packet, FrameDraft& draft,
                                          std::span<std::byte> out, FrameHeader& header);
  [[gnu::cold]] void trace_opened(const FrameShape& shape, const ReceivedFrame& frame);

  // Fixed by the configuration.
  const LinkConfig config_;
  LinkSink& sink_;
  const std::unique_ptr<TableMemory> memory_;
  ChecksumSeal checksum_;
  const std::unique_ptr<AeadSeal> aead_;  // null: does not encrypt
  Prng prng_;
  const FrameLimits frame_limits_;
  Nanos dead_after_, keepalive_interval_;

  // One cache line has all that a pass asks of each of 63 links.
  // The result of next_deadline(), until a call may change it. Offers do not.
  alignas(kCacheLineBytes) mutable Nanos deadline_{};
  mutable bool deadline_stale_ = true;
  LinkState state_ = LinkState::kConnecting;
  bool hello_due_ = false;
  bool proof_due_ = false;  // connecting: the peer shall see that we have the secret
  bool close_due_ = false;
  bool ping_due_ = false;
  bool ack_due_ = false;                // ack_wanted_, and now
  std::uint8_t open_mask_ = 0xff;       // priorities for which the window has room
  std::uint8_t lost_mask_ = 0;          // a bit a priority that has something to send again
  std::uint8_t new_mask_ = 0;           // likewise something new, within its credits
  std::uint8_t held_back_mask_ = 0;     // priorities waiting for their retry_time
  std::uint8_t outcome_mask_ = 0;       // priorities with outcomes to tell
  std::uint8_t window_mask_ = 0;        // priorities whose grant is to be told
  std::uint32_t path_probe_bytes_ = 0;  // of a probe to be sent; 0: none
  // Priorities whose next message is whole, and its endpoint was busy.
  std::uint8_t waiting_mask_ = 0;
  CreditDue credit_due_ = CreditDue::kNo;
  // Frames that may repeat what was lost: see kRepeatsAllowed.
  std::uint32_t repeats_left_;
  SessionId reply_source_, reply_destination_;  // a hello to answer with; 0: none
  std::size_t handshake_first_ = 0, handshake_count_ = 0;

  // The session.
  SessionId own_session_;
  std::uint32_t last_session_ = 0;  // drawn
  SessionId peer_session_;          // kUp only
  // Up: the session we would have with a peer that came back. Connecting: only the peer's half.
  SessionId candidate_own_;
  SessionId candidate_peer_;
  bool candidate_hears_ = false;  // it named a number of ours
  HelloRecord candidate_hello_;
  std::uint64_t candidate_features_ = 0;
  Nanos hello_interval_;
  Nanos hello_time_;
  Nanos connecting_since_;
  FrameSeal* seal_ = &checksum_;  // of this session's frames; hellos have checksum_
  MessageTrace* trace_ = nullptr;
  bool wants_secret_ = false;
  bool encrypts_otherwise_ = false;  // the peer, by its latest hello
  bool is_peer_outdated_ = false;
  Nanos proof_time_;   // not before
  Nanos answer_time_;  // when a hello of a peer that hears us is answered again
  Nanos secret_end_ = kNever;
  Nanos retire_time_ = kNever;      // of the secret before the latest
  bool sends_with_secret_ = false;  // as install_secret() was told
  std::uint32_t secrets_ended_ = 0;
  std::uint32_t lanes_ = 0;
  Nanos began_;                   // the latest session
  Nanos first_began_;             // lane 0's, as of the latest follow()
  bool is_first_sealed_ = false;  // lane 0, as of then
  struct Handshake {
    std::array<std::byte, kHandshakeBytesMax> bytes;
    std::size_t size = 0;
  };
  // To be sent, from the oldest on; none where frames are plain.
  std::vector<Handshake> handshakes_;
  bool handshake_turn_ = false;  // the oldest has left for the present session's peer
  Nanos handshake_time_;         // when one more may come in
  // Limits of this session; set by begin_session() from both ends' limits.
  HelloRecord peer_limits_;
  std::uint32_t agreed_frame_bytes_ = 0;  // the smaller end's
  std::uint32_t message_bytes_max_ = 0;
  std::uint32_t peer_reserve_ = 0;  // frames that the peer reserves for a priority's next message
  // Frames as the path carries them, and how messages are cut into them; set by size_frames().
  PathSize path_;
  std::uint32_t path_frame_bytes_ = 0;
  std::uint32_t whole_bytes_max_ = 0;   // the largest message that goes as one record
  std::uint32_t fragment_bytes_ = 0;    // payload of every fragment but a message's last
  std::uint32_t sure_frame_bytes_ = 0;  // that message_bytes_max_ was computed with
  bool is_cautious_ = false;            // see may_begin()
  bool pings_alone_ = false;            // the next frame has no messages
  // See is_stuck(): the next look, how many in a row found no progress, the progress of each
  // priority at the latest, and the priorities where a fragment was sent again since.
  Nanos repair_time_ = kNever;
  std::uint32_t repair_looks_ = 0;
  std::array<std::uint64_t, kPriorities> repaired_{};
  std::uint8_t repeated_mask_ = 0;
  std::uint64_t extensions_ = 0;  // that both ends offer, as far as the peer has said so
  bool is_offer_due_ = false;     // ours is not acknowledged yet; it goes with each grant
  bool tells_waits_ = false;      // so does the peer
  std::uint64_t close_number_ = 0;
  std::uint16_t close_reason_ = 0;

  // Out.
  std::vector<SendStream> send_;
  std::uint16_t frame_messages_max_ = kBatchMessagesMax;
  FrameReader frame_reader_ = FrameReader::kThisCore;
  SentPackets sent_;
  RoundTrip round_trip_;
  Nanos sample_time_;  // from then on, the next frame measures the round trip
  CongestionWindow congestion_;
  Nanos reply_deadline_ = kNever;    // acknowledgements wait: see note_asked()
  std::uint64_t unasked_bytes_ = 0;  // of the frames with kFlagAckMayWait since the last other
  std::uint64_t sent_before_request_ = 0;  // messages, when the latest one arrived
  Nanos open_time_ = kNever;               // when the pacer releases messages that wait only for it
  // Bytes in flight that the peer has no place for: its receiver does not read, which is not the
  // path's doing. Until a packet from `excused_end_` on is acknowledged.
  std::uint64_t excused_bytes_ = 0;
  std::uint64_t excused_end_ = 0;
  QueueLimit queue_limit_;
  std::uint64_t left_before_ = 0;  // messages that had left when the limit was last set
  Nanos looked_;                   // and when that was
  std::uint8_t changed_mask_ = 0;  // priorities whose controls came since the masks were computed
  Nanos retry_time_ = kNever;      // the earliest of them
  std::uint32_t probe_count_ = 0;
  bool is_owed_ = false;  // the peer owes us a sign of life, since:
  Nanos owed_since_;
  Nanos last_received_;
  Nanos silence_;  // of the port, since the session's latest message

  // In.
  Nanos port_empty_;  // when the port last had nothing
  Nanos came_;        // the frame under way, at the earliest
  Nanos asked_;       // likewise the latest one that asked for an acknowledgement
  std::vector<ReceiveStream> receive_;
  ReceivedPackets received_;
  HeldFrames held_;
  PiecePool pieces_;
  Table<std::span<const std::byte>> gathered_;
  // Controls of the latest frame that still wait, and since when.
  std::array<std::byte, kPostponedSlots * kRecordSlotBytes> postponed_;
  std::size_t postponed_bytes_ = 0;
  Nanos postponed_time_;
  // Priorities whose receiver does not read, and of which a frame was refused. Acknowledgements
  // report them.
  std::uint8_t stalled_mask_ = 0;
  bool has_freed_slot_ = false;  // since release_used()
  bool ack_wanted_ = false;      // some frame that asked is not yet acknowledged
  std::uint32_t ack_delayed_frames_ = 0;
  Nanos ack_time_ = kNever;
  struct {  // outcomes of the messages just delivered, not yet in their stream
    std::uint64_t first = 0;
    std::uint32_t count = 0;
    std::uint8_t priority = 0;
    Outcome outcome = Outcome::kDelivered;
  } ended_;

  LinkStatistics statistics_;
};

}  // namespace ringroad
