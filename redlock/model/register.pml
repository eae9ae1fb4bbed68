/* Reads of the register after a failed write (register/turn.go, register/settle.go).  Safety only.
 *
 * Three masters have accepted a held lock from proxy 0, with a promise made ahead.  Two proxies run TURNS turns: reads, denied acquires,
 * and one release.  A turn may fail at any step.
 *
 * Asserted: once a turn that began after the release failed has shown the lock, no quorum shows the release as its newest value.
 *
 * Abstractions:
 *  - A step reaches each master at most once, and not after its round has ended: masters refuse it after its deadline.
 *  - A turn does not try again.  It fails, and the next one takes its place.
 *  - Masters keep their data, and records do not expire.  The simulation covers both.
 */
#define N 3
#define Q 2
#ifndef TURNS
#define TURNS 3
#endif

/* The rules.  Each may be switched off, with -DRULE=0. */
#ifndef SETTLE
#define SETTLE 1       /* a promise above the chosen value may hide a write */
#endif
#ifndef NEWER
#define NEWER 1        /* a further master that answers must not have a newer value */
#endif
#ifndef OWN
#define OWN 1          /* a proxy trusts only its own promises */
#endif
#ifndef FAILED
#define FAILED 1       /* … and none from before its last failed turn */
#endif

#define IDLE 0
#define READ 1
#define PREPARE 2
#define ACCEPT 3

byte promised[N] = 2; byte accepted[N] = 1; bit released[N];
byte drawn = 2; short second;                /* the last ballot; the ballots of proxy 1, as bits */
byte turns = TURNS; bit sent, failed, told;  /* of the release */

byte phase[2]; byte ballot[2]; byte unsettled[2]; bit releases[2]; bit after[2];
byte heard[2]; byte top[2]; byte same[2]; bit value[2]; /* answers: from whom, the highest accepted ballot, how often, its value */
byte chosen[2]; bit kept[2];                 /* the ballot that the first quorum agreed on, or 0; its value */
byte shown[2*N];                             /* the promises in the answers */
byte i, n, floor;                            /* scratch, 0 between steps */

#define BITS(b) (((b)&1)+(((b)>>1)&1)+(((b)>>2)&1))
#define TRUSTS(p,b) ((((second>>(b))&1)==p || !OWN) && ((b)>unsettled[p] || !FAILED))
#define HELD(a,b) (accepted[a]>accepted[b] -> !released[a] : !released[b])

c_decl {
  extern int printf(const char *, ...);
  static int seen_[8];
  #define REACH(k, what) if (!seen_[k]) { seen_[k] = 1; printf("reached: %s\n", what); }
}

inline check() { assert(!told || (HELD(0,1) && HELD(0,2) && HELD(1,2))) }

inline enter(p,next) {
  phase[p]=next; heard[p]=0; top[p]=0; same[p]=0; chosen[p]=0; kept[p]=0;
  shown[p*N]=0; shown[p*N+1]=0; shown[p*N+2]=0;
  if :: next==PREPARE -> drawn++; ballot[p]=drawn; second=second|(p<<drawn)
     :: next==IDLE -> ballot[p]=0; releases[p]=0; after[p]=0; value[p]=0
     :: else fi }

inline begin(p,next) { turns--; after[p]=failed; enter(p,next) }

inline answer(p) {
  if :: after[p] && !value[p] -> told=1; c_code { REACH(0, "a lock that is read after its release failed") } :: else fi;
  enter(p,IDLE); check() }

inline take(p,m) {
  heard[p]=heard[p]|(1<<m);
  if :: phase[p]==ACCEPT -> promised[m]=ballot[p]; accepted[m]=ballot[p]; released[m]=value[p]; check()
     :: else -> shown[p*N+m]=promised[m];
        if :: phase[p]==PREPARE -> promised[m]=ballot[p] :: else fi;
        if :: accepted[m]>top[p] -> top[p]=accepted[m]; same[p]=1; value[p]=released[m]
           :: accepted[m]==top[p] -> same[p]++
           :: else fi;
        if :: same[p]==Q && chosen[p]==0 -> chosen[p]=top[p]; kept[p]=value[p] :: else fi
  fi }

/* mayHideWrite: n is how many masters may have promised an unfinished write. */
inline suspects(p) {
  floor=chosen[p];
  i=0; do :: i<N -> if :: shown[p*N+i]>floor && TRUSTS(p,shown[p*N+i]) -> floor=shown[p*N+i] :: else fi; i++ :: else -> break od;
  i=0; do :: i<N -> if :: !((heard[p]>>i)&1) || shown[p*N+i]>floor -> n++ :: else fi; i++ :: else -> break od;
  i=0; floor=0 }

inline decide(p) {
  suspects(p);
  if :: chosen[p]!=0 -> value[p]=kept[p] :: else fi;
  if :: phase[p]==ACCEPT -> answer(p)
     :: phase[p]==PREPARE && releases[p] -> value[p]=1; enter(p,ACCEPT)
     :: phase[p]!=ACCEPT && !releases[p] ->
        if :: chosen[p]!=0 && (top[p]==chosen[p] || !NEWER) && (heard[p]==7 || n<Q || !SETTLE) ->
              if :: heard[p]!=7 && after[p] -> c_code { REACH(1, "a read by a quorum alone") } :: else fi; answer(p)
           :: else -> if :: phase[p]==READ -> value[p]=0; enter(p,PREPARE) :: else -> enter(p,ACCEPT) fi
        fi
  fi; n=0 }

#define A_TAKE(p,m) :: d_step { phase[p]!=IDLE && !((heard[p]>>m)&1) && (phase[p]==READ || ballot[p]>=promised[m]) -> \
                          printf("ACT master %d takes step %d of proxy %d, ballot %d\n",m,phase[p],p,ballot[p]); take(p,m) }
#define PER_P(p) A_TAKE(p,0) A_TAKE(p,1) A_TAKE(p,2) \
  :: d_step { phase[p]==IDLE && turns>0 && failed -> begin(p,READ); printf("ACT proxy %d reads\n",p) } \
  :: d_step { phase[p]==IDLE && turns>0 -> begin(p,PREPARE); printf("ACT proxy %d prepares an acquire\n",p) } \
  :: d_step { phase[p]==IDLE && turns>0 && !sent -> sent=1; releases[p]=1; begin(p,PREPARE); printf("ACT proxy %d prepares the release\n",p) } \
  :: d_step { BITS(heard[p])>=Q -> printf("ACT proxy %d decides\n",p); decide(p) } \
  :: d_step { phase[p]!=IDLE -> failed=failed|releases[p]; unsettled[p]=drawn; enter(p,IDLE); printf("ACT the turn of proxy %d fails\n",p) }

active proctype Run() {
  do
  PER_P(0)
  PER_P(1)
  :: d_step { turns==TURNS -> sent=1; releases[0]=1; begin(0,ACCEPT); ballot[0]=2; value[0]=1; printf("ACT proxy 0 releases with its promise\n") }
  od
}
