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
// This class coordinates parts that own their state: LinkSession (whom it talks to), LinkPath (how
// much leaves when), LinkSender, LinkReceiver, LinkAcks, Liveness and SourcePorts. None of them
// knows the link. Invariant: packet numbers never repeat in a session.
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

#include "dataplane/base/prng.h"
#include "dataplane/core/link_acks.h"
#include "dataplane/core/link_path.h"
#include "dataplane/core/link_receiver.h"
#include "dataplane/core/link_sender.h"
#include "dataplane/core/link_session.h"
#include "dataplane/core/link_types.h"
#include "dataplane/core/liveness.h"
#include "dataplane/core/source_ports.h"

namespace ringroad {

class MessageTrace;

class Link final : private PacketOwner {
 public:
  // `sink` outlives the link, and its methods may call offer() and note_credit() on this link, and
  // nothing else of it that changes it. `memory` is for its tables; null: the heap.
  Link(const LinkConfig& config, LinkSink& sink, Prng prng, Nanos now,
       std::unique_ptr<TableMemory> memory = nullptr);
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
    if (!is_up()) return;
    credit_due_ = std::max(credit_due_, is_urgent ? CreditDue::kNow : CreditDue::kSoon);
    may_have_work_ = true;
  }

  // Cheap: whether poll_frame would return a frame now, deadlines aside.
  bool has_work() const { return may_have_work_ && (may_have_work_ = find_work()); }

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
  bool has_stalled() const { return has_stalled_; }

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
  bool wants_secret() const { return session_.wants_secret(); }
  // Whether this session's frames are encrypted.
  bool is_sealed() const { return session_.is_sealed(); }
  // By its latest hello, the peer encrypts and this end does not, or the reverse.
  bool encrypts_otherwise() const { return session_.encrypts_otherwise(); }
  // The peer was refused, because its release is too old. This holds until it has been upgraded.
  bool is_peer_outdated() const { return session_.is_peer_outdated(); }

  // Of lane 0: how many lanes its session has (0: it is not up), since when, and all of that.
  std::uint32_t lanes() const { return session_.lanes(); }
  Nanos began() const { return session_.began(); }
  [[gnu::cold]] LinkLead lead() const { return session_.lead(liveness_.dead_after()); }
  // Of another lane. It is closed unless lane 0's session has it. A session of its own ends if it
  // is older than that one: the peer may have come back.
  [[gnu::cold]] void follow(const LinkLead& first, Nanos now);

  // How many bytes are worth having unresolved toward the peer: more would wait for milliseconds.
  // Ask often, at best when what could leave has left.
  std::uint64_t queue_bytes(Nanos now) { return sender_.queue_bytes(now); }

  // Since when the peer owes a sign of life: begins anew with each of its frames. kNever: it owes
  // none, or the link is not up.
  Nanos owed_since() const { return is_up() ? liveness_.owed_since() : kNever; }
  // When the latest frame of this session came; meaningless while the link is not up.
  Nanos last_received() const { return liveness_.last_received(); }
  // Frames take another way from now on: asks at once for what may have got lost on the old one. If
  // nothing is under way, it sends a word, so that the peer sees the new way.
  void on_new_way(Nanos now);
  // Whether both ends of this session answer echoes.
  bool has_echoes() const { return is_up() && session_.uses(kExtensionEchoes); }
  // Writes a frame for a path of the caller's choice, and returns its size. Needs has_echoes().
  [[gnu::cold]] std::size_t write_echo(Echo echo, std::span<std::byte> out);

  // Which of its kSourcePorts UDP source ports the frames of poll_frames() leave from.
  std::uint8_t source_port() const { return ports_.present(); }
  // Whether a trial shall follow them. It leaves from the port of the latest take_trial_port().
  bool has_trial() const { return ports_.has_trial(); }
  std::uint8_t take_trial_port() { return ports_.next_other(); }
  [[gnu::cold]] std::size_t write_trial(Nanos now, std::span<std::byte> out);
  // A link that fails to connect has no session for trials. So each of its frames, which then have
  // at most kSessionFrameBytesMax, is sent copies_of() more times, from take_trial_port().
  bool wants_copies(Nanos now) const {
    return state() == LinkState::kConnecting && config_.source_ports != SourcePortUse::kFixed &&
           now - session_.trying_since() >= kCopiesAfter;
  }
  [[gnu::cold]] static std::uint8_t copies_of(std::span<const std::byte> frame);
  static constexpr std::size_t kSessionFrameBytesMax =
      kFrameHeaderBytes + kHandshakeBytesMax + kChecksumBytes;

  LinkState state() const { return session_.state(); }
  Backpressure backpressure(Priority priority) const;
  // Unresolved messages at this priority: queued or in flight.
  std::uint32_t unresolved(Priority priority) const {
    return priority.value < kPriorities ? sender_.stream(priority.value).unresolved() : 0;
  }
  // Whether messages of this priority with at least so many bytes have yet to leave for the first
  // time.
  bool has_unsent(Priority priority, std::uint64_t bytes = 0) const {
    return sender_.stream(priority.value).has_unsent(bytes);
  }
  // Whether less urgent messages than of this priority wait for nothing but their turn.
  bool has_ready_behind(Priority priority) const {
    return (sender_.ready() & PrioritySet::behind(priority.value)).any();
  }
  // 0: the link is not up, or has no congestion window.
  std::uint64_t congestion_window_bytes() const {
    return is_up() && path_.congestion().is_on() ? path_.congestion().bytes() : 0;
  }
  const LinkConfig& config() const { return config_; }
  const LinkStatistics& statistics() const { return statistics_; }
  // The longest message that it takes now; 0: not up.
  std::uint32_t message_bytes_max() const { return is_up() ? sender_.message_bytes_max() : 0; }
  // The longest frame of this session, by the smaller end's limit, and the peer's own limit. 0: not
  // up.
  std::uint32_t frame_bytes_max() const { return is_up() ? path_.agreed_frame_bytes() : 0; }
  std::uint32_t peer_frame_bytes_max() const {
    return is_up() ? session_.peer_limits().frame_bytes_max : 0;
  }
  // The longest frames that are sent now: fewer bytes than agreed where the path carries no more,
  // or has not yet been seen to. 0: not up.
  std::uint32_t path_frame_bytes() const { return is_up() ? path_.frame_bytes() : 0; }
  // A router on the way has said so of a frame of ours, which named the session number `session`.
  [[gnu::cold]] void on_path_limit(SessionId session, std::uint32_t frame_bytes, Nanos now);

  // Tells `trace` of the traced messages in its frames, until the next call. Null: none are.
  void set_trace(MessageTrace* trace) { trace_ = trace; }
  // Whether a message of the peer, in the session that it named so, was delivered or refused.
  bool has_taken(std::uint32_t peer_session, Priority priority, std::uint64_t sequence) const {
    return session_.peer().value == peer_session && receiver_.expected(priority.value) > sequence;
  }

 private:
  static constexpr std::size_t kPostponedSlots = 4;  // an acknowledgement, an outcome, a window
  static constexpr Nanos kCopiesAfter = milliseconds(250);  // most links are up by then

  enum class CreditDue : std::uint8_t { kNo, kSoon, kNow };

  // Lasts for a call that may change the link. At its end, the answers that the link has cached are
  // out of date. Unless told otherwise, it first processes the controls that wait.
  class Change {
   public:
    explicit Change(Link& link, bool reads_controls = true) : link_(link) {
      if (reads_controls && link.postponed_bytes_ != 0) [[unlikely]]
        link.run_postponed();
    }
    ~Change() {
      link_.deadline_stale_ = link_.may_have_work_ = true;
      link_.has_stalled_ = link_.receiver_.has_waiting();
    }
    Change(const Change&) = delete;
    Change& operator=(const Change&) = delete;

   private:
    Link& link_;
  };

  bool is_up() const { return session_.is_up(); }
  bool has_credit_due() const {
    return credit_due_ != CreditDue::kNo && session_.uses(kExtensionCredit);
  }

  // link.cc: timers and sessions
  Nanos find_deadline() const;
  void run_timers(Nanos now);
  Nanos first_round_trip(Nanos now) const;
  [[gnu::cold]] void begin_session(Nanos now);
  [[gnu::cold]] void end_session(bool is_told_all = false);
  [[gnu::cold]] void restart_ports(Nanos now);
  [[gnu::cold]] void adopt_secret(const LinkSecret& secret, bool sends, Nanos end);

  // link_frames.cc: frames out
  bool find_work() const;
  std::size_t write_frame(Nanos now, std::span<std::byte> out);
  [[gnu::cold]] std::size_t write_session_frame(std::span<std::byte> out);
  [[gnu::cold]] std::size_t write_size_probe(Nanos now, std::span<std::byte> out);
  void put_controls(FrameDraft& draft, SentPacket& packet, Nanos now);
  void put_credit(FrameDraft& draft, SentPacket& packet);
  std::uint8_t flags_for(const FrameDraft& draft, const SentPacket& packet);

  // link_frames.cc: frames in
  FrameError open_frame(const ReceivedFrame& frame, Nanos now, FrameShape& shape);
  [[gnu::cold]] FrameError on_early_frame(RecordCursor records, FrameSession session, Nanos now);
  bool continues_run(std::span<const std::byte> frame, const FrameShape& previous) const;
  void process_run(ReceivedRun& run, Nanos now);
  void process_records(ReceivedRun& run, IncomingFrame& in, Nanos now);
  void maybe_postpone(RecordCursor& records, Nanos now);
  void run_postponed();
  void on_control(const std::byte* record, Nanos now);
  void on_ack(const std::byte* record, Nanos now);
  [[gnu::cold]] void judge_trials(const std::byte* record, bool is_answer, Nanos now);
  void on_controls_acked(const SentPacket& packet) override;
  bool was_refused(const SentPacket& packet) const override { return sender_.was_refused(packet); }
  std::uint32_t send_again(const SentPacket& packet) override;

  // link_trace.cc: traced messages
  std::optional<OutboundMessage> traced_message(const SentPacket& packet) const;
  [[gnu::cold]] std::size_t finish_traced(const SentPacket& packet, FrameDraft& draft,
                                          std::uint64_t packet_number, std::uint8_t flags,
                                          std::span<std::byte> out);
  [[gnu::cold]] void trace_opened(const FrameShape& shape, const ReceivedFrame& frame);

  const LinkConfig config_;
  LinkSink& sink_;
  const std::unique_ptr<TableMemory> memory_;
  LinkStatistics statistics_;

  // One cache line has all that a pass asks of each of 63 idle links: these, and session_.state().
  alignas(kCacheLineBytes) mutable Nanos deadline_{};  // offers do not change it
  mutable bool deadline_stale_ = true;
  mutable bool may_have_work_ = true;
  bool has_stalled_ = false;
  CreditDue credit_due_ = CreditDue::kNo;
  std::uint32_t postponed_bytes_ = 0;
  MessageTrace* trace_ = nullptr;

  LinkSession session_;
  Liveness liveness_;
  LinkPath path_;
  LinkSender sender_;
  LinkReceiver receiver_;
  LinkAcks acks_;
  SourcePorts ports_;

  // Controls of the latest frame that still wait, and since when: see maybe_postpone().
  std::array<std::byte, kPostponedSlots * kRecordSlotBytes> postponed_;
  Nanos postponed_time_;
};

}  // namespace ringroad
