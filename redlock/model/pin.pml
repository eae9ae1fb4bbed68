/* A read pins what it shows (pin.go, show.go, split.go, undo.go, repair.go).  Safety only.
 *
 * One key, three masters.  A contender makes one attempt, and can give way although it has a majority.
 * Its client reads the key through another proxy, and holds the lock once it is shown its token.
 * That proxy also repairs the key.  A rival keeps acquiring and releasing.  CR masters lose their data and are resynchronized.
 *
 * Asserted: there is at most one holder.  Without data loss, a client that is shown its token is never denied.
 *
 *  - Any call can be delayed or lost, and so can its answer.  A rollback, or its tombstone, can arrive at any later time.
 *  - Copies do not expire.  Of an expiry, only one bit is kept: whether it is the one that the rollback names.
 *  - A further attempt of the contender has a new grant ID, so the rival stands for it.
 *  - The register freezes masters one by one, and then decides in one step.  Nothing is thawed.
 *  - A resync begins after the rounds that counted its master have ended.  That master takes no call until it votes.
 *    A placeholder, or a copied freeze, keeps it silent for good.
 */
#ifndef CR
#define CR 0           /* data losses */
#endif
#ifndef UNANIMOUS
#define UNANIMOUS 1    /* a grant that all masters show needs no pin */
#endif
#ifndef COINCIDE
#define COINCIDE 0     /* a copy by repair or resync can get exactly the expiry that the rollback names */
#endif

/* The rules.  Each can be disabled with -DRULE=0. */
#ifndef PIN
#define PIN 1          /* a read pins a grant before it shows it */
#endif
#ifndef QUORUM
#define QUORUM 1       /* the pin must find the grant on a quorum */
#endif
#ifndef EXPIRY
#define EXPIRY 1       /* a rollback names the expiry of its copy */
#endif
#ifndef REFUSED
#define REFUSED 1      /* a contender gives way only to a refusal, and not after it has asked that master again */
#endif
#ifndef PINCOPY
#define PINCOPY 1      /* repair pins a grant before it copies it */
#endif
#ifndef REMAINS
#define REMAINS 1      /* a contender is denied only if its rollback rules out a quorum */
#endif
#ifndef UNRIVALLED
#define UNRIVALLED 1   /* the register gives the key to a contender only if no rival may have a quorum */
#endif

#define GRANT 1
#define RIVAL 2

mtype = { voting, yielding, resuming, granted, denied, idle, reading, pinning, shown, lost, resyncing };

byte val[3];
byte changed;                         /* copies of the grant with another expiry; this and the other sets have one bit per master */
byte silent, frozen;
bit rivalHolds;

mtype contender=voting;
byte sent=7, created, refused;        /* calls on their way, and answers that the contender may have heard */
byte undo, remains;                   /* rollbacks on their way; where the contender cannot rule a copy out */
byte prepared, rivalled;              /* the register's answers; those that show the rival or the grant */
byte own;

mtype reader=idle;
byte found;                           /* of the present read or pin */
bit pinned, copying;

mtype resync=idle;
byte losses, target, unread, merged;  /* merged is GRANT, RIVAL, or 3 for a placeholder */

c_decl {
  extern int printf(const char *, ...);
  static int seen_[16];
  #define REACH(k, what) if (!seen_[k]) { seen_[k] = 1; printf("reached: %s\n", what); }
}

#define BIT(m) (1<<(m))
#define HAS(set,m) (((set)>>(m))&1)
#define SIZE(set) (HAS(set,0)+HAS(set,1)+HAS(set,2))
#define WITH(v) ((val[0]==(v))|(val[1]==(v))<<1|(val[2]==(v))<<2)
#define OPEN(m) (!HAS(silent|frozen,m))
#define POSSIBLE(set) (SIZE((set)|7&~prepared)>=2)

inline safe() {
  assert(!(rivalHolds && (reader==shown || contender==granted)));
  assert(!(reader==shown && contender==denied && !losses))
}

inline clear(m) { val[m]=0; changed=changed&~BIT(m) }

inline attempt(m) {
  sent=sent&~BIT(m);
  if :: !val[m] && OPEN(m) -> val[m]=GRANT; created=created|(contender==voting)<<m
     :: else -> refused=refused|(contender==voting)<<m; remains=remains&~BIT(m) fi }

inline giveWay() {
  if :: SIZE(created)>=2 -> c_code { REACH(0, "a majority that gives way") } :: else fi;
  contender=yielding; undo=created|sent; remains=undo; created=0; refused=0 }

inline rollBack(m) {
  undo=undo&~BIT(m);
  if :: val[m]!=GRANT -> skip
     :: val[m]==GRANT && (!HAS(changed,m) || !EXPIRY) -> clear(m); remains=remains&~BIT(m)
     :: else -> c_code { REACH(1, "a rollback that misses a pinned copy") } fi }

inline prepare(m) {
  frozen=frozen|BIT(m); prepared=prepared|BIT(m);
  rivalled=rivalled|(val[m]==RIVAL)<<m; own=own|(val[m]==GRANT)<<m }

inline adopt() {
  if :: SIZE(own)<2 && POSSIBLE(own) -> c_code { REACH(2, "a contender that adopts its undecided attempt") } :: else fi;
  contender=granted; prepared=0; rivalled=0; own=0 }

inline reveal() {
  if :: found==7 && reader==reading && !pinned -> c_code { REACH(3, "a unanimous grant without a pin") } :: else fi;
  if :: losses && resync==idle -> c_code { REACH(4, "a grant that is shown after a resync") } :: else fi;
  reader=shown; found=0 }

inline copy(m, same) { val[m]=GRANT; changed=changed|(!(same))<<m }

inline beginResync() {
  resync=resyncing; unread=7&~BIT(target);
  found=found&unread; created=created&unread; prepared=prepared&unread; rivalled=rivalled&unread; own=own&unread }

inline admit(same) {
  if :: merged==GRANT -> copy(target, same); c_code { REACH(5, "a resync that copies the grant") }
     :: merged==RIVAL -> val[target]=RIVAL
     :: else fi;
  silent=(merged==3 -> silent : 0); resync=idle; merged=0; target=0 }

#define STEP(guard, effect, text) :: d_step { guard -> printf(text); effect; safe() }
#define AT(m, guard, effect, text) :: d_step { guard -> printf(text, m); effect; safe() }

#define MASTER(m) \
  AT(m, HAS(sent,m) && !HAS(silent,m), attempt(m), "ACT master %d executes the attempt\n") \
  AT(m, contender==voting && HAS(refused,m), sent=sent|BIT(m); refused=refused&~(REFUSED<<m), "ACT the contender asks master %d again\n") \
  AT(m, HAS(undo,m) && !HAS(sent,m), rollBack(m), "ACT master %d executes the rollback\n") \
  AT(m, contender==resuming && !HAS(silent|prepared,m), prepare(m), "ACT the register freezes master %d\n") \
  AT(m, reader==reading && OPEN(m) && val[m]==GRANT, found=found|BIT(m), "ACT master %d shows the grant to the read\n") \
  AT(m, reader==pinning && OPEN(m) && val[m]==GRANT, found=found|BIT(m); changed=changed|BIT(m), "ACT master %d executes the pin\n") \
  AT(m, copying && OPEN(m) && !val[m], copying=0; copy(m, 0); c_code { REACH(6, "a repair that copies the grant") }, "ACT repair copies the grant to master %d\n") \
  AT(m, copying && OPEN(m) && !val[m] && COINCIDE, copying=0; copy(m, 1), "ACT repair copies the grant to master %d, with the old expiry\n") \
  AT(m, OPEN(m) && !val[m], val[m]=RIVAL; rivalHolds=(rivalHolds || SIZE(WITH(RIVAL))>=2), "ACT the rival gets master %d\n") \
  AT(m, val[m]==RIVAL, val[m]=0; rivalHolds=0, "ACT the rival leaves master %d\n") \
  AT(m, losses<CR && !silent, losses++; clear(m); frozen=frozen&~BIT(m); silent=BIT(m); target=m; resync=lost, "ACT master %d loses its data\n") \
  AT(m, HAS(unread,m), unread=unread&~BIT(m); merged=merged|(HAS(frozen,m) -> 3 : val[m]), "ACT the resync reads master %d\n")

active proctype Run() {
  do
  MASTER(0) MASTER(1) MASTER(2)

  STEP(contender==voting && SIZE(created)>=2, contender=granted; created=0; refused=0, "ACT the contender counts a quorum\n")
  STEP(contender==voting && refused, giveWay(), "ACT the contender gives way\n")
  STEP(contender==yielding && (SIZE(remains)<2 || !REMAINS), contender=denied, "ACT the contender is denied\n")
  STEP(contender==yielding && SIZE(remains)>=2, contender=resuming, "ACT the contender continues in the register\n")
  STEP(SIZE(prepared)>=2 && (!POSSIBLE(rivalled) || !UNRIVALLED), adopt(), "ACT the register gives the key to the contender\n")

  STEP(reader!=shown, reader=reading; found=0, "ACT the client's read starts\n")
  STEP(reader==reading && SIZE(found)>=2 && (pinned || !PIN || found==7 && UNANIMOUS), reveal(), "ACT the read shows the token\n")
  STEP(reader==reading && SIZE(found)>=2, reader=pinning; found=0, "ACT the read or repair starts a pin\n")
  STEP(reader==pinning && SIZE(found)>QUORUM, pinned=1, "ACT the pin holds\n")
  STEP(reader==pinning && pinned, reveal(), "ACT the read shows the pinned token\n")
  STEP(SIZE(WITH(GRANT))>=2 && (pinned || !PINCOPY), copying=1, "ACT repair finds the grant on a quorum\n")

  STEP(resync==lost, beginResync(), "ACT the resync begins\n")
  STEP(resync==resyncing && !unread, admit(0), "ACT the resync ends\n")
  STEP(resync==resyncing && !unread && merged==GRANT && COINCIDE, admit(1), "ACT the resync ends, and its copy has the old expiry\n")
  od
}
