/* A turn learns from refused steps whether its write has happened (register/outcome.go).  Safety only.
 *
 * Proxy 0 proposes one write, the attempt.  Two rivals run TURNS turns, each of which changes the value.  A turn may fail at any step.
 * Proxy 0 meanwhile sees the records of two masters, at different times, and decides that the attempt is applied or lost.
 * FAULTS times, a master loses its record.  It still takes steps, and votes again after a resync has read the others, one by one.
 *
 * Asserted: from the decision on, the newest value of every voting quorum agrees with it.
 *
 * Abstractions:
 *  - A step reaches each master at most once, and not after its turn has ended: masters refuse it after its deadline.
 *  - A refused step only shows a record.  A Prepare of proxy 0 that succeeds is also a rival's turn that fails.
 *  - The two records may be seen arbitrarily far apart, even before and after a resync.  The code takes them from one round.
 *  - A value is whether it contains the attempt, and how many changes with a higher ballot it has.  NAMED of those hide the attempt.
 *  - The resync copies each record as it reads it, even if it must read again.  The code copies less.
 *  - The masters are alike, so the first loss is that of master 0.
 *  - Records do not expire, and the members stay the same.  The scenes of package register cover expiry.
 */
#define NAMED 2
#ifndef TURNS
#define TURNS 2
#endif
#ifndef FAULTS
#define FAULTS 1
#endif
#ifndef LATE
#define LATE 0         /* a Prepare may be slow.  Its Accept then outlasts the first wait of a resync, and needs exactly its promise */
#endif

/* The rules.  Each may be switched off, with -DRULE=0. */
#ifndef QUORUM
#define QUORUM 1       /* one master's record decides nothing */
#endif
#ifndef SAME
#define SAME 1         /* the masters must show one ballot, and not merely agree about the attempt */
#endif
#ifndef ABOVE
#define ABOVE 1        /* that ballot must not be below the attempt's */
#endif
#ifndef VISIBLE
#define VISIBLE 1      /* the value must still name the attempt if it contains it */
#endif
#ifndef VOTES
#define VOTES 1        /* a master that has lost data shows nothing until its resync */
#endif
#ifndef WAIT
#define WAIT 1         /* the resync waits for the turns that began before the loss, except for late Accepts */
#endif
#ifndef VALUES
#define VALUES 1       /* until those have ended too, it reads again if the sources have accepted different ballots, */
#endif
#ifndef PROMISES
#define PROMISES 1     /* or have promised different ones */
#endif
#ifndef SOURCES
#define SOURCES 2      /* it reads both other masters */
#endif

#define IDLE 0
#define PREPARE 1
#define ACCEPT 2

#define OPEN 0
#define APPLIED 1
#define LOST 2
#define NONE 3         /* no master */

byte promised[3]; byte accepted[3]; byte value[3];  /* bit 0 of a value is the attempt, and the rest counts the later changes */
byte drawn; byte turns = TURNS; byte faults = FAULTS;
byte phase[3]; byte ballot[3]; byte heard[3]; byte done[3]; byte top[3]; byte base[3];
byte away = NONE; byte awaited; byte sources;       /* the master without a vote, and the turns and masters of its resync */
byte older; bit early; byte readPromised; byte readAccepted;  /* the turns from before the loss, and the resync's first read */
byte late;                                          /* the turns whose Accept needs exactly their promise */
byte attempt; bit proposed; byte outcome;           /* attempt is its ballot */
byte first = NONE; byte firstBallot; byte firstShows;

#define BIT(m) (1<<(m))
#define BITS(b) (((b)&1)+(((b)>>1)&1)+(((b)>>2)&1))
#define SHOWS(m) (accepted[m]<attempt && ABOVE -> OPEN : (value[m]/2>=NAMED -> (VISIBLE -> OPEN : LOST) : (value[m]&1 -> APPLIED : LOST)))
#define MAX(a,b) (a>b -> a : b)
#define UNEVEN(m) (MAX(readAccepted,accepted[m])<MAX(readPromised,promised[m]) && (VALUES && readAccepted!=accepted[m] || PROMISES && readPromised!=promised[m]))
#define AGREES(m,n) (away==m || away==n || ((accepted[m]>accepted[n] -> value[m] : value[n])&1)==(outcome==APPLIED))

c_decl {
  extern int printf(const char *, ...);
  static int seen_[8];
  #define REACH(k, what) if (!seen_[k]) { seen_[k] = 1; printf("reached: %s\n", what); }
}

inline check() { assert(outcome==OPEN || (AGREES(0,1) && AGREES(0,2) && AGREES(1,2))) }

inline enter(p,next) { phase[p]=next; heard[p]=0; done[p]=0; top[p]=0 }
inline begin(p) { drawn++; ballot[p]=drawn; enter(p,PREPARE) }
inline stop(p) { enter(p,IDLE); ballot[p]=0; base[p]=0; awaited=awaited&~BIT(p); older=older&~BIT(p); late=late&~BIT(p) }

inline take(p,m) {
  heard[p]=heard[p]|BIT(m); promised[m]=ballot[p];
  if :: phase[p]==ACCEPT -> accepted[m]=ballot[p]; value[m]=base[p]; check();
        if :: outcome==APPLIED && value[m]/2>=NAMED -> c_code { REACH(0, "an applied attempt that the value no longer names") } :: else fi
     :: phase[p]==PREPARE && away!=m -> done[p]=done[p]|BIT(m);
        if :: accepted[m]>top[p] -> top[p]=accepted[m]; base[p]=value[m] :: else fi
     :: else fi }

inline propose(p) {
  if :: p==0 -> proposed=1; base[0]=1
     :: p!=0 && ballot[p]>attempt && attempt!=0 && base[p]/2<NAMED -> base[p]=base[p]+2
     :: else fi; enter(p,ACCEPT) }

inline forget() { first=NONE; firstBallot=0; firstShows=0 }

inline decide(m) {
  outcome=SHOWS(m); forget(); check();
  if :: faults<FAULTS && away==NONE && outcome==APPLIED -> c_code { REACH(1, "an attempt that is applied after a resync") }
     :: faults<FAULTS && away==NONE && outcome==LOST -> c_code { REACH(2, "an attempt that is lost after a resync") }
     :: else fi }

inline copy(m) {
  sources=sources|BIT(m);
  if :: promised[m]>promised[away] -> promised[away]=promised[m] :: else fi;
  if :: accepted[m]>accepted[away] -> accepted[away]=accepted[m]; value[away]=value[m] :: else fi;
  if :: BITS(sources)<SOURCES -> if :: older!=0 -> early=1; readPromised=promised[m]; readAccepted=accepted[m] :: else fi
     :: else ->
        if :: early && UNEVEN(m) -> c_code { REACH(3, "a resync that reads again") }
           :: else -> if :: late&older -> c_code { REACH(4, "a late Accept that outlasts a resync") } :: else fi; away=NONE; awaited=0; older=0
        fi; sources=0; early=0; readPromised=0; readAccepted=0; check()
  fi }

#define A_TAKE(p,m) :: d_step { phase[p]!=IDLE && !(heard[p]&BIT(m)) && ballot[p]>=promised[m] && (!(late&BIT(p)) || ballot[p]==promised[m]) -> \
                          printf("ACT master %d takes step %d of proxy %d, ballot %d\n",m,phase[p],p,ballot[p]); take(p,m) }
#define PER_P(p) A_TAKE(p,0) A_TAKE(p,1) A_TAKE(p,2) \
  :: d_step { phase[p]==PREPARE && BITS(done[p])>=2 -> propose(p); printf("ACT proxy %d proposes\n",p) } \
  :: d_step { LATE && phase[p]==PREPARE && BITS(done[p])>=2 -> propose(p); late=late|BIT(p); awaited=awaited&~BIT(p); printf("ACT proxy %d proposes late\n",p) } \
  :: d_step { phase[p]!=IDLE -> stop(p); printf("ACT the turn of proxy %d ends\n",p) }
#define TELLS(m) proposed && outcome==OPEN && (away!=m || !VOTES) && SHOWS(m)!=OPEN
#define PER_M(m) \
  :: d_step { TELLS(m) && first==NONE -> first=m; firstBallot=accepted[m]; firstShows=SHOWS(m); printf("ACT master %d shows ballot %d\n",m,accepted[m]) } \
  :: d_step { TELLS(m) && first!=NONE && (first!=m || !QUORUM) && firstShows==SHOWS(m) && (firstBallot==accepted[m] || !SAME) -> \
              printf("ACT master %d shows ballot %d, and proxy 0 decides\n",m,accepted[m]); decide(m) } \
  :: d_step { faults>0 && away==NONE && (m==0 || faults<FAULTS) -> faults--; away=m; promised[m]=0; accepted[m]=0; value[m]=0; \
              awaited=(phase[0]!=IDLE)|(phase[1]!=IDLE)<<1|(phase[2]!=IDLE)<<2; older=LATE*awaited; printf("ACT master %d loses its record\n",m) } \
  :: d_step { away!=NONE && away!=m && !(sources&BIT(m)) && (awaited==0 || !WAIT) -> printf("ACT the resync reads master %d\n",m); copy(m) }

active proctype Run() {
  do
  PER_P(0) PER_P(1) PER_P(2) PER_M(0) PER_M(1) PER_M(2)
  :: d_step { attempt==0 -> begin(0); attempt=drawn; printf("ACT proxy 0 prepares\n") }
  :: d_step { turns>0 && phase[1]==IDLE -> turns--; begin(1); printf("ACT proxy 1 prepares\n") }
  :: d_step { turns>0 && phase[1]!=IDLE && phase[2]==IDLE -> turns--; begin(2); printf("ACT proxy 2 prepares\n") }
  od
}
