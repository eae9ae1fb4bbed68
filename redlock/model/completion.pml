/* Completion of a bare majority (complete.go, recheck.go, released.go, provisional.go).
 * healing.pml includes this file with -DCOMPLETE=1.
 *
 * Masters 0 and 1, the witnesses, have granted a lock. Master 2 has refused it because of a rival's copy.
 * The client releases the lock, and may then run "set, or extend if mine" through any proxy.
 * After a failed release it may read its token instead. The rival keeps acquiring and releasing.
 *
 * Asserted: there is at most one holder, its grant has a quorum, and a released grant has none (see STAYS).
 *
 *  - One master is faulty: it can miss any call, and its answers can be lost. It keeps its data.
 *    In addition, a release can fail at any point, and the answer to any offer can be lost.
 *  - Deadlines are events that happen in any order which the code allows. Copies do not expire.
 *  - The release knows its target. Its rechecks for a silent master count as its repetition.
 *  - Probation outlasts repair's next read, the deletions that follow a release, and any command that overlaps them.
 */
#define OWN 0          /* the granting proxy */
#define OTHER 1        /* another proxy */
#ifndef VIA
#define VIA OTHER      /* who releases */
#endif
#ifndef STAYS
#define STAYS 2        /* a released grant has no quorum: 2 from the reply, 1 after repair unless acquired again, 0 unchecked */
#endif
#ifndef LINGER
#define LINGER 1       /* a release whose connection was lost can still execute after the reply */
#endif
#ifndef READER
#define READER 1       /* any client's GET can confirm the copy */
#endif
#ifndef TIMELY
#define TIMELY 1       /* 0: the completion begins after the acquire's deadline */
#endif
#ifndef CUT
#define CUT 0          /* 1: the granting proxy cannot hear one witness, and the other one misses the release */
#endif
#ifndef DELAYED
#define DELAYED 0      /* 1: there is no completion, but the acquire is still on its way to master 2 */
#endif

/* The rules. Each can be disabled with -DRULE=0. */
#ifndef WITNESSED
#define WITNESSED 1    /* an offer needs a read in which a witness holds the grant and none lacks it */
#endif
#ifndef VACANT
#define VACANT 1       /* an offer never replaces a copy */
#endif
#ifndef BRIEF
#define BRIEF 1        /* the master refuses an offer after the window that began with its read */
#endif
#ifndef ONCE
#define ONCE 1         /* an offer whose answer was lost is the last one */
#endif
#ifndef ORDERED
#define ORDERED 1      /* a release through the granting proxy ends the offers */
#endif
#ifndef REPEATED
#define REPEATED 1     /* another proxy repeats a release that has deleted only a minority */
#endif
#ifndef OUTLASTS
#define OUTLASTS 1     /* it first pauses for at least the granting proxy's window */
#endif
#ifndef FINAL
#define FINAL 1        /* deletions follow the reply only if a quorum has deleted, or the granting proxy released */
#endif
#ifndef EXEMPT
#define EXEMPT 1       /* a copy has no probation if its window ends by the acquire's deadline */
#endif
#ifndef PROBATION
#define PROBATION 1    /* any later copy has */
#endif
#ifndef TAKEBACK
#define TAKEBACK 1     /* the copy is taken back if a witness lacks the grant */
#endif
#ifndef CONFIRMED
#define CONFIRMED 1    /* but not after a client has read it */
#endif
#ifndef EXTENDED
#define EXTENDED 1     /* nor after a client has extended it */
#endif

#define GRANT 1
#define FRESH 2        /* the same token with a new grant ID */
#define RIVAL 3

mtype = { idle, reading, offering, deleting, pausing, repeating, released, failed, acquiring, done };

byte val[3];
byte faulty;
bit provisional, probation;           /* of the grant's copy on master 2 */
byte holds=GRANT;                     /* the client's grant, 0 for none */
bit rivalHolds;

mtype completion=(DELAYED -> done : idle);
byte unread;                          /* this and the other sets have one bit per master */
bit vouched, window, given, takingBack;
bit lacking=1, timely=TIMELY, delayed=DELAYED;

mtype release=idle;
byte unanswered, answered, deleted;
byte later;                           /* where a deletion can still arrive */
bit overlaps;                         /* the window that was open when the pause began still is */

mtype client=idle;
byte unasked, counted;

#define BIT(m) (1<<(m))
#define HAS(set,m) (((set)>>(m))&1)
#define SIZE(set) (HAS(set,0)+HAS(set,1)+HAS(set,2))
#define COUNT(v) ((val[0]==(v))+(val[1]==(v))+(val[2]==(v)))
#define UNHEARD(m) (CUT -> (m)+faulty==1 : (m)==faulty)
#define AT_REST (completion==done && !given && !takingBack && client==idle)
#define MUST_REPEAT (VIA==OTHER && REPEATED && release==deleting && SIZE(deleted)<2)
#define SENDING (release==deleting || release==repeating)
#define DECIDED (SENDING && (SIZE(deleted)>=2 || !unanswered && deleted && SIZE(answered)>=2))
#define PENDING (completion!=done || takingBack || given && COUNT(GRANT)<3 || SENDING || release==pausing || unasked || counted)
#define IN_ORDER(m) (VIA!=OWN || (m)!=2 || !ORDERED || completion!=offering && !delayed)

inline safe() {
  assert(!(holds && rivalHolds));
  assert((!holds || COUNT(holds)>=2) && (!rivalHolds || COUNT(RIVAL)>=2));
  assert(release!=released || COUNT(GRANT)<2 || STAYS==0 || STAYS==1 && !AT_REST);
  assert(!(release==idle && timely && probation))  /* the holder can renew without one witness */
}

inline remove(m) {
  if :: val[m]==GRANT -> val[m]=0; provisional=(provisional && m!=2); probation=(probation && m!=2) :: else fi }
inline closeWindow() { window=0; overlaps=0 }
inline takeBack() { lacking=0; takingBack=(takingBack || given && TAKEBACK); given=0 }

inline hear(m) {
  unread=unread&~BIT(m);
  if :: val[m]==GRANT || !WITNESSED -> vouched=1 :: else -> takeBack() fi }

inline proceed() {
  if :: !lacking || VIA==OWN && ORDERED && release!=idle -> completion=done; closeWindow()
     :: else -> completion=(vouched -> offering : idle) fi;
  vouched=0 }

inline offer() {
  if :: (window || !BRIEF) && (!val[2] || !VACANT) ->
        val[2]=GRANT; provisional=1; probation=(timely -> !EXEMPT : PROBATION); given=1; lacking=0;
        if :: probation -> c_code { REACH(0, "a copy on probation") } :: else -> c_code { REACH(1, "an exempt copy") } fi
     :: else -> lacking=(lacking && val[2]!=GRANT) fi;
  completion=idle; closeWindow() }

inline delete(m) {
  if :: val[m]==GRANT && release==repeating && m==2 -> c_code { REACH(2, "a repetition that deletes the copy") } :: else fi;
  deleted=deleted|((val[m]==GRANT)<<m); answered=answered|BIT(m); unanswered=unanswered&~BIT(m); remove(m) }

inline reply(result) { release=result; unanswered=0; answered=0; deleted=0; overlaps=0 }

inline ask(m) {
  unasked=unasked&~BIT(m);
  if :: val[m]==GRANT && client==reading -> counted=counted|BIT(m); provisional=(provisional && !(m==2 && CONFIRMED))
     :: val[m]==GRANT && client==acquiring && !(m==2 && probation) -> counted=counted|BIT(m); provisional=(provisional && !(m==2 && EXTENDED))
     :: !val[m] && client==acquiring -> val[m]=FRESH
     :: else fi }

inline conclude() {
  holds=(SIZE(counted)>=2 -> GRANT : (COUNT(FRESH)>=2 -> FRESH : 0)); client=done; counted=0; unasked=0;
  if :: holds && later -> c_code { REACH(3, "a new lock while deletions are pending") } :: else fi;
  if :: holds==GRANT && release==released -> c_code { REACH(4, "a released grant that is acquired again") } :: else fi }

#define STEP(guard, effect, text) :: d_step { guard -> printf(text); effect; safe() }
#define AT(m, guard, effect, text) :: d_step { guard -> printf(text, m); effect; safe() }

#define WITNESS(m) \
  AT(m, HAS(unread,m), hear(m), "ACT witness %d is read\n") \
  AT(m, HAS(unread,m) && UNHEARD(m), unread=unread&~BIT(m), "ACT witness %d is not heard\n") \
  AT(m, given && val[m]!=GRANT, takeBack(), "ACT a late answer or repair shows that witness %d lacks the grant\n")

#define MASTER(m) \
  AT(m, HAS(unanswered,m) && IN_ORDER(m), delete(m), "ACT master %d executes the release\n") \
  AT(m, HAS(unanswered,m) && m==faulty, unanswered=unanswered&~BIT(m); later=later|(LINGER<<m), "ACT the release to master %d is lost\n") \
  AT(m, (HAS(later,m) || SENDING && m==faulty) && val[m]==GRANT, remove(m), "ACT master %d executes a deletion unheard\n") \
  AT(m, HAS(unasked,m), ask(m), "ACT master %d executes the client's command\n") \
  AT(m, client==done && holds!=FRESH && val[m]==FRESH, val[m]=0, "ACT the client's new copy on master %d is rolled back\n") \
  AT(m, !val[m], val[m]=RIVAL; rivalHolds=(COUNT(RIVAL)>=2), "ACT the rival gets master %d\n") \
  AT(m, val[m]==RIVAL, val[m]=0; rivalHolds=0, "ACT the rival leaves master %d\n")

active proctype Run() {
  d_step { val[0]=GRANT; val[1]=GRANT; val[2]=RIVAL };
  if :: faulty=1 :: faulty=2 fi;  /* the witnesses are symmetric */
  do
  WITNESS(0) WITNESS(1)
  MASTER(0) MASTER(1) MASTER(2)

  STEP(completion==idle, closeWindow(); completion=reading; unread=3; window=1, "ACT the completion reads the witnesses\n")
  STEP(completion==reading && !unread, proceed(), "ACT the completion acts on its read\n")
  STEP(completion==offering, offer(), "ACT master 2 receives the offer\n")
  STEP(completion==offering, offer(); given=1; lacking=!ONCE, "ACT master 2 receives the offer, and its answer is lost\n")
  STEP(takingBack && provisional, takingBack=0; remove(2); c_code { REACH(5, "a copy that is taken back") }, "ACT the copy is taken back\n")
  STEP(takingBack && !provisional, takingBack=0, "ACT the take-back finds no provisional copy\n")
  STEP(READER && CONFIRMED && provisional, provisional=0, "ACT a GET confirms the copy\n")
  STEP(delayed && !val[2], delayed=0; val[2]=GRANT, "ACT master 2 executes the delayed acquire\n")

  STEP(window, closeWindow(), "ACT the offer's window ends\n")
  STEP(timely && !window, timely=0; delayed=0, "ACT further windows end after the acquire's deadline\n")
  STEP(probation && !PENDING, probation=0; provisional=0; later=0, "ACT the probation ends\n")

  STEP(release==idle, holds=0; release=deleting; unanswered=7, "ACT the client releases\n")
  STEP(DECIDED && MUST_REPEAT, release=pausing; overlaps=(window && OUTLASTS), "ACT the release pauses\n")
  STEP(release==pausing && !overlaps, release=repeating; unanswered=answered&~deleted; answered=deleted, "ACT the release is repeated\n")
  STEP(DECIDED && !MUST_REPEAT, later=(SIZE(deleted)>=2 || VIA==OWN || !FINAL -> 7 : later); reply(released), "ACT the release succeeds\n")
  STEP(SENDING, later=0; reply(failed), "ACT the release fails at its deadline\n")

  STEP(client==idle && (release==released || release==failed), client=acquiring; unasked=7, "ACT the client sets the lock, or extends its own\n")
  STEP(client==idle && release==failed, client=reading; unasked=7, "ACT the client reads the lock\n")
  STEP((client==acquiring || client==reading) && SIZE(unasked)<2, conclude(), "ACT the client gets its reply\n")
  od
}
