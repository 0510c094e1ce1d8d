/*
 * Simplex among four members, as one shared state that is changed in atomic steps.
 *
 * A step is one vote of an honest member, or its crash. The liar needs no step: it has signed
 * everything, so each certificate has its vote. Every leader may lie, so a slot has two blocks with
 * any parents. A certificate exists once its votes do. A member that lacks it, or has not timed out
 * yet, takes no step. README.md tells what is left out, and where each rule stands in the code.
 *
 * Parameters, each a -D: LIARS, QUORUM, WINDOW (its slots), NO_TIMEOUTS, WITNESS (an event that is
 * reported as an error, to show that it happens) and one mistake. check_model has the combinations.
 */
#define SLOTS 3
#define BLOCKS 6
#ifndef LIARS
#define LIARS 1
#endif
#ifndef QUORUM
#define QUORUM 3
#endif
#ifndef WINDOW
#define WINDOW 2
#endif
#ifndef WITNESS
#define WITNESS 0
#endif
#define EACH_SLOT_FINALIZED 1
#define FINALIZED_AFTER_SKIPS 2
#define SKIPPED_BLOCK_COMMITTED 3
#define HONEST (4 - LIARS)

/* Block 0 stands before the first slot. Slot s has the blocks 2s - 1 and 2s. */
#define SLOT_OF(b) (((b) + 1) / 2)
#define WINDOW_END(s) (((s) + WINDOW - 1) / WINDOW * WINDOW)

/* Sets of blocks and of slots are bits. */
#define BIT(n) (1 << (n))
#define HAS(set, n) (((set) & BIT(n)) != 0)
#define BLOCKS_OF(s) (3 << (2 * (s) - 1))
#define SLOTS_FROM(first, last) ((BIT((last) + 1) - BIT(first)) & (BIT(SLOTS + 1) - 1))
/* What so many honest members have voted for. The liars complete the quorum. */
#define IN_ONE(v) (v[0] | v[1] | v[2])
#define IN_TWO(v) (v[0] & v[1] | v[0] & v[2] | v[1] & v[2])
#if QUORUM - LIARS == 1
#define CERTIFIED(v) IN_ONE(v)
#else
#define CERTIFIED(v) IN_TWO(v)
#endif

/* Voted: the last slot with a vote of each kind. In memory, and on disk. */
byte notarize_mark[3], finalize_mark[3], skip_mark[3];
byte notarize_kept[3], finalize_kept[3], skip_kept[3];

/* The votes that each honest member has sent, until they are part of a certificate. */
byte notarize_votes[3], finalize_votes[3], skip_votes[3];
/* Certificates: two sets of blocks, and one of slots. */
byte notarized = 1, finalized, skipped;
/* A block and its ancestors. 0 until it is notarized. */
byte chain[BLOCKS + 1];

/* Of one step: the member, and its block, parent or slot. */
byte m, b, p, s;
hidden byte i, j, swapped;

/* ---- the rules ---- */

/* Voted::allows(). */
#define ALLOWS_NOTARIZE(s) ((s) > notarize_mark[m])
#define ALLOWS_OTHER(s) ((s) > finalize_mark[m] && (s) > skip_mark[m])

/* Rule 1: once a slot, on a notarized parent, with a skip certificate for each slot between. */
#define MAY_NOTARIZE(b) (ALLOWS_NOTARIZE(SLOT_OF(b)) && HAS_PARENT(b) && IS_IN_TURN(b))
#define MAY_FOLLOW(b, p) (SLOT_OF(p) < SLOT_OF(b) && HAS(notarized, p) && ARE_SKIPPED(p, b))
#define HAS_PARENT(b) (MAY_FOLLOW(b, 0) || MAY_FOLLOW(b, 1) || MAY_FOLLOW(b, 2) || \
                       MAY_FOLLOW(b, 3) || MAY_FOLLOW(b, 4))
#ifdef MISTAKE_SKIPS_BELIEVED
#define ARE_SKIPPED(p, b) true
#else
#define ARE_SKIPPED(p, b) ((SLOTS_FROM(SLOT_OF(p) + 1, SLOT_OF(b) - 1) & ~skipped) == 0)
#endif

/* The blocks of a slot differ only by name. So the first one is notarized first. */
#define IS_IN_TURN(b) ((b) % 2 == 1 || HAS(notarized, (b) - 1) || !HAS(IN_ONE(notarize_votes), b))

/* Rule 2: finalize a notarized block, unless you have voted to skip its slot. */
#ifdef MISTAKE_LATE_VOTE_WITHOUT_RULE
#define IS_LATE(s) HAS(skipped, s)
#else
#define IS_LATE(s) false
#endif
#define MAY_FINALIZE(b) (HAS(notarized, b) && (ALLOWS_OTHER(SLOT_OF(b)) || IS_LATE(SLOT_OF(b))))

/* Rule 3: skip the rest of a window at any time, unless you have voted to finalize there. */
#ifdef NO_TIMEOUTS
#define MAY_SKIP(s) false
#else
#define MAY_SKIP(s) ALLOWS_OTHER(s)
#endif

/* A vote for what has its certificate would only bind the voter. It is left out. */
#define ONE(MAY, done, n) MAY(n) && !HAS(done, n) -> b = n
#define ANY_BLOCK(MAY, done) if :: ONE(MAY, done, 1) :: ONE(MAY, done, 2) :: ONE(MAY, done, 3) \
                                :: ONE(MAY, done, 4) :: ONE(MAY, done, 5) :: ONE(MAY, done, 6) fi
#define ANY_SLOT(MAY) if :: MAY(1) -> s = 1 :: MAY(2) -> s = 2 :: MAY(3) -> s = 3 fi

/* A block's parent matters once it is notarized. It is any that rule 1 allows to the last voter. */
inline choose_parent() {
  if
  :: !HAS(CERTIFIED(notarize_votes) & ~notarized, b)
  :: else ->
     if
     :: MAY_FOLLOW(b, 0) -> p = 0
     :: MAY_FOLLOW(b, 1) -> p = 1
     :: MAY_FOLLOW(b, 2) -> p = 2
     :: MAY_FOLLOW(b, 3) -> p = 3
     :: MAY_FOLLOW(b, 4) -> p = 4
     fi;
     chain[b] = chain[p] | BIT(b)
  fi
}

inline flush() {
  notarize_kept[m] = notarize_mark[m];
  finalize_kept[m] = finalize_mark[m];
  skip_kept[m] = skip_mark[m]
}

/* Rule 6: the marks are on disk before the vote leaves. */
#ifdef MISTAKE_SENT_BEFORE_DURABLE
#define SEND(votes, set) votes[m] = votes[m] | (set)
#else
#define SEND(votes, set) flush(); votes[m] = votes[m] | (set)
#endif

inline restart() {
#ifdef MISTAKE_VOTES_FORGOTTEN
  notarize_kept[m] = 0; finalize_kept[m] = 0; skip_kept[m] = 0;
#endif
  notarize_mark[m] = notarize_kept[m];
  finalize_mark[m] = finalize_kept[m];
  skip_mark[m] = skip_kept[m]
}

/* Rules 2 to 4: a quorum of votes is a certificate. */
inline count() {
  notarized = notarized | CERTIFIED(notarize_votes);
  finalized = finalized | CERTIFIED(finalize_votes);
  skipped = skipped | CERTIFIED(skip_votes);
#ifdef MISTAKE_COUNTED_ACROSS_SLOTS
  if
  :: (skip_votes[0] != 0) + (skip_votes[1] != 0) + (skip_votes[2] != 0) + LIARS >= QUORUM ->
     skipped = skipped | IN_ONE(skip_votes)
  :: else
  fi;
#endif
  for (i : 0 .. 2) {
    notarize_votes[i] = notarize_votes[i] & ~notarized;
    finalize_votes[i] = finalize_votes[i] & ~finalized;
    skip_votes[i] = skip_votes[i] & ~skipped
  }
}

/* ---- the promises ---- */

inline check() {
  for (i : 1 .. SLOTS) {
    assert((notarized & BLOCKS_OF(i)) != BLOCKS_OF(i));
    assert(!HAS(skipped, i) || (finalized & BLOCKS_OF(i)) == 0)
  }
  /* Rule 4 commits a finalized block's chain. That has each finalized block before it. */
  for (i : 1 .. BLOCKS) {
    assert(!HAS(finalized, i) || (finalized & (BIT(i) - 1) & ~chain[i]) == 0)
  }
#if WITNESS == EACH_SLOT_FINALIZED
  assert(finalized != (BIT(1) | BIT(3) | BIT(5)))
#elif WITNESS == FINALIZED_AFTER_SKIPS
  assert(!(HAS(finalized, 5) && chain[5] == BIT(5) && HAS(notarized, 1)))
#elif WITNESS == SKIPPED_BLOCK_COMMITTED
  assert(!(HAS(finalized, 5) && HAS(chain[5], 1) && HAS(skipped, 1)))
#endif
}

/* ---- the search ---- */

/* Honest members differ only by name. Sorted, they have up to six times fewer states. */
#define RANK(n) (notarize_mark[n] << 28 | finalize_mark[n] << 25 | skip_mark[n] << 22 | \
                 notarize_votes[n] << 14 | finalize_votes[n] << 6 | skip_votes[n])
#define SWAP(v) swapped = v[j]; v[j] = v[j + 1]; v[j + 1] = swapped
inline sort_members() {
  for (i : 0 .. 2) {
    j = i % 2;
    if
    :: RANK(j) < RANK(j + 1) ->
       SWAP(notarize_mark); SWAP(finalize_mark); SWAP(skip_mark);
       SWAP(notarize_kept); SWAP(finalize_kept); SWAP(skip_kept);
       SWAP(notarize_votes); SWAP(finalize_votes); SWAP(skip_votes)
    :: else
    fi
  }
}

active proctype cluster() {
  do
  :: atomic {
       if :: m = 0 :: m = 1 :: HONEST > 2 -> m = 2 fi;
       if
       :: ANY_BLOCK(MAY_NOTARIZE, notarized);
          d_step { notarize_mark[m] = SLOT_OF(b); SEND(notarize_votes, BIT(b)) };
          choose_parent()
       :: ANY_BLOCK(MAY_FINALIZE, finalized);
          d_step { finalize_mark[m] = SLOT_OF(b); SEND(finalize_votes, BIT(b)) }
       :: ANY_SLOT(MAY_SKIP);
          d_step { skip_mark[m] = WINDOW_END(s); SEND(skip_votes, SLOTS_FROM(s, WINDOW_END(s))) }
       :: d_step { restart() }
#ifdef MISTAKE_SENT_BEFORE_DURABLE
       :: d_step { flush() }
#endif
#ifdef MISTAKE_VOTES_DELETED_WITH_SLOTS
       /* Slot 1 is finalized. The member votes no more in it, but forgets its later votes. */
       :: d_step {
            (finalized & BLOCKS_OF(1)) != 0 ->
            notarize_mark[m] = 1; finalize_mark[m] = 1; skip_mark[m] = 1; flush()
          }
#endif
#ifdef MISTAKE_VOTES_UNCHECKED
       /* The liar sends a skip vote in the member's name. */
       :: select (s : 1 .. SLOTS);
          skip_votes[m] = skip_votes[m] | SLOTS_FROM(s, WINDOW_END(s))
#endif
       fi;
       d_step { count(); check(); sort_members(); m = 0; b = 0; p = 0; s = 0 }
     }
  od
}
