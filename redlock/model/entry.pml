/* A proxy settles before it uses changed patterns (proxy/internal/migrate/moving/stored_patterns.go). Safety only.
 *
 * Three masters store an application's entry. One proxy serves by the old entry, and two others are about to use a new one.
 *
 * Asserted: once a proxy has settled, no reply is delivered by the old entry, and no proxy settles on a rival entry.
 * patterns.pml relies on both.
 *
 *  - Two writers can propose different entries with one serial, because they can disagree on the first voting master.
 *    A writer can die at any step.
 *  - A read succeeds when two masters show the same entry. Until then it writes back, which here can happen at any time.
 *  - The counter is one variable; records.pml covers the membership record. Other applications raise it too.
 *  - There is no clock. The wait is longer than a lease, so it ends after any lease that was last extended before it began.
 */
#ifndef DROP
#define DROP 0         /* 1: release 0.12.0 rewrites the membership record without the counter */
#endif

/* The rules. Each may be switched off, with -DRULE=0. */
#ifndef COVER
#define COVER 1        /* the lease is extended only while the counter has the approved value */
#endif
#ifndef LEASE
#define LEASE 1        /* a reply is delivered only within the lease */
#endif
#ifndef NOTEFIRST
#define NOTEFIRST 1    /* a serving proxy notes the counter before it reads the entry */
#endif
#ifndef READFIRST
#define READFIRST 1    /* a settling proxy reads the entry before the counter */
#endif
#ifndef RAISE
#define RAISE 1        /* it raises the counter itself, and does not rely on the writer */
#endif
#ifndef WAIT
#define WAIT 1         /* it then waits for longer than a lease */
#endif
#ifndef SPREAD
#define SPREAD 1       /* a read writes its result back until a majority has it */
#endif
#ifndef MERGE
#define MERGE 1        /* different entries with one serial merge to a closed one */
#endif

/* Entries. A merge is a bitwise or. */
#define OLD    0
#define NEW    1
#define RIVAL  2
#define CLOSED 3

/* The steps of the serving proxy's loop, and of a settling proxy. */
#define IDLE    0
#define HALFWAY 1      /* it has read the counter or the entry */
#define READ    2      /* it has read both */
#define WAITING 3
#define SETTLED 4
#define EXITED  5

byte entry[3], counter;
bit proposed[3], writerLives, otherRaised, dropped;

byte loop, noted, approved;             /* the serving proxy */
bit leased;

byte step[2], base[2], uses[2];         /* the settling proxies; base is the counter that one has read */
bit outlasts[2];                        /* the lease was last extended before this proxy's wait began */

c_decl {
  extern int printf(const char *, ...);
  static int seen_[8];
  #define REACH(k, what) if (!seen_[k]) { seen_[k] = 1; printf("reached: %s\n", what); }
}

#define PAIR(i,j,e)   (SPREAD -> entry[i]==e && entry[j]==e : (entry[i] | entry[j])==e)
#define SHOWS(e)      (PAIR(0,1,e) || PAIR(0,2,e) || PAIR(1,2,e))
#define ENTRY_TURN(s, first)   (s==((first) -> IDLE : HALFWAY))
#define COUNTER_TURN(s, first) (s==((first) -> HALFWAY : IDLE))

#define PROPOSE(m,e) \
  :: d_step { !proposed[e] && entry[m]==OLD -> proposed[e]=1; entry[m]=e; writerLives=!RAISE; printf("ACT entry %d is proposed on master %d\n",e,m) }

#define WRITE_BACK(from,to) \
  :: d_step { entry[from]!=OLD && entry[to]!=entry[from] && entry[to]!=CLOSED -> entry[to]=entry[from] | (MERGE -> entry[to] : 0); \
       if :: SHOWS(CLOSED) -> c_code { REACH(0, "two entries are merged") } :: else -> skip fi; \
       printf("ACT master %d gets entry %d\n",to,entry[to]) }

#define READ_ENTRY(p,e) \
  :: d_step { ENTRY_TURN(step[p], READFIRST) && SHOWS(e) -> uses[p]=e; step[p]++; printf("ACT %d reads entry %d\n",p,e) }

#define SETTLE(p) \
  READ_ENTRY(p,NEW) \
  READ_ENTRY(p,RIVAL) \
  :: d_step { COUNTER_TURN(step[p], READFIRST) -> base[p]=counter; step[p]++; printf("ACT %d reads counter %d\n",p,counter) } \
  :: d_step { step[p]==READ -> \
       if :: RAISE && counter<=base[p] -> counter=base[p]+1 \
          :: else -> c_code { REACH(1, "a counter that another proxy has raised") } fi; \
       base[p]=0; outlasts[p]=leased; step[p]=WAITING; printf("ACT %d begins to wait, with counter %d\n",p,counter) } \
  :: d_step { step[p]==WAITING && !(WAIT && outlasts[p]) -> step[p]=SETTLED; outlasts[p]=0; \
       c_code { REACH(2, "a proxy settles") }; printf("ACT %d has settled\n",p) }; \
     assert(step[1-p]!=SETTLED || uses[0]==uses[1])

active proctype change() {
  do
  PROPOSE(0,NEW)
  PROPOSE(1,RIVAL)
  WRITE_BACK(0,1) WRITE_BACK(0,2) WRITE_BACK(1,0) WRITE_BACK(1,2) WRITE_BACK(2,0) WRITE_BACK(2,1)
  SETTLE(0)
  SETTLE(1)
  :: d_step { writerLives && !SHOWS(OLD) -> writerLives=0; counter++; printf("ACT the writer raises the counter\n") }
  :: d_step { !otherRaised -> otherRaised=1; counter++; printf("ACT another application raises the counter\n") }
  :: d_step { DROP && !dropped -> dropped=1; counter=0; printf("ACT the counter is dropped\n") }

  :: d_step { COUNTER_TURN(loop, !NOTEFIRST) -> noted=counter; loop++; printf("ACT the serving proxy notes counter %d\n",counter) }
  :: d_step { ENTRY_TURN(loop, !NOTEFIRST) && SHOWS(OLD) -> loop++; printf("ACT the serving proxy reads the old entry\n") }
  :: d_step { ENTRY_TURN(loop, !NOTEFIRST) && !SHOWS(OLD) -> loop=EXITED; noted=0; approved=0; leased=0; outlasts[0]=0; outlasts[1]=0;
       c_code { REACH(3, "the serving proxy exits") }; printf("ACT the serving proxy exits\n") }
  :: d_step { loop==READ -> approved=noted; noted=0; loop=IDLE; printf("ACT the serving proxy approves counter %d\n",approved) }
  :: d_step { loop!=EXITED && (!COVER || counter==approved) -> leased=1; outlasts[0]=0; outlasts[1]=0; printf("ACT the lease is extended\n") }
  :: d_step { leased -> leased=0; outlasts[0]=0; outlasts[1]=0; printf("ACT the lease ends\n") }
  :: d_step { loop!=EXITED && (leased || !LEASE) -> printf("ACT a reply is delivered by the old entry\n") };
     assert(step[0]!=SETTLED && step[1]!=SETTLED)
  od
}
