/* Healing, undo and release (healing.go, repair.go, undo.go, round.go; redlock/README.md#rollback-and-repair).  Safety only.
 *
 * One key, three masters that never lose anything.  Client 0 locks with token X, client 1 with Y; with AGAIN client 0 may try X once more.
 * Healers look at all masters again and again; one that dies is one that takes no further step.
 *
 * Asserted: there is one holder at most, and a quorum of masters has his copy.
 *
 *  - What is sent to a master is executed at any time after it was sent, or never; answers are known at once or never.
 *    A grant takes place within a tick of sending, and a release is executed within one: the slack and the deadlines of a round.
 *  - A copy is known by its token and its end: here by the attempt that made it.  Copies that are given have the number of a look.
 *  - Copies do not expire and no lock ends by itself; resync.pml has the time of locks.  A tick may happen at any moment.
 *
 * COMPLETE=1 checks the completion of a bare majority instead: see completion.pml.
 */
c_decl {
  extern int printf(const char *, ...);
  static int seen_[16];
  #define REACH(k, what) if (!seen_[k]) { seen_[k] = 1; printf("reached: %s\n", what); }
}

#if COMPLETE
#include "completion.pml"
#else

#ifndef AGAIN
#define AGAIN 0        /* client 0 tries once more with its token, when the first attempt has failed */
#endif
#ifndef BOTH
#define BOTH 1         /* 0: only client 0 */
#endif
#ifndef HEALERS
#define HEALERS 1
#endif
#ifndef END
#define END 3          /* ticks */
#endif

/* The rules.  Each may be switched off, with -DRULE=0. */
#ifndef TWICE
#define TWICE 1        /* a copy is removed only if no quorum could hold it at the look before, either */
#endif
#ifndef APART
#define APART 1        /* … and looks are so far apart that what was on its way has ended */
#endif
#ifndef EXACT
#define EXACT 1        /* … and by its end, not by its token alone */
#endif
#ifndef MAJORITY
#define MAJORITY 1     /* only what no quorum holds is removed */
#endif

#define Q 2
#define OPS (2+AGAIN)
#define TOKEN(o) ((o)==1 -> 2 : 1)
#define CLIENT(o) ((o)==1 -> 1 : 0)

byte val[3]; byte id[3];          /* token and end of the copy, 0 for none */
byte now=1;
byte ph[3]; byte sent[3];         /* 0 not started, 1 voting, 2 granted, 3 failed, 4 released */
byte msg[9];                      /* per operation and master: 0 not sent, 1 on its way, 2 made, 3 refused, 4 its undo is on its way */
bit rel[6]; byte gone[2];         /* releases on their way, by client and master, until the tick after they were sent */
bit holds[2];

byte stage[HEALERS];              /* 0 idle, 1 looks */
byte looked[HEALERS];             /* masters read */
byte from[HEALERS]; byte last[HEALERS];
byte sawV[HEALERS*3]; byte sawI[HEALERS*3]; byte stray[HEALERS*3];
byte gift[HEALERS*3]; byte del[HEALERS*3]; byte delV[HEALERS*3];   /* changes on their way */
byte k, c;

#define M(o,m) msg[(o)*3+(m)]
#define MADE(o) ((M(o,0)==2)+(M(o,1)==2)+(M(o,2)==2))
#define COUNT(v) ((val[0]==(v))+(val[1]==(v))+(val[2]==(v)))
#define SEEN(h,v) ((sawV[(h)*3]==(v))+(sawV[(h)*3+1]==(v))+(sawV[(h)*3+2]==(v)))

inline safe() { assert(!(holds[0] && holds[1]) && (!holds[0] || COUNT(1)>=Q) && (!holds[1] || COUNT(2)>=Q)) }
inline clear(m) { val[m]=0; id[m]=0; safe() }
inline fail(o) { ph[o]=3; k=0; do :: k<3 -> if :: M(o,k)==2 -> M(o,k)=4 :: else fi; k++ :: else -> break od; k=0 }
inline begin(o) { ph[o]=1; sent[o]=now; M(o,0)=1; M(o,1)=1; M(o,2)=1 }
inline execute(o,m) {
  if :: !val[m] -> val[m]=TOKEN(o); id[m]=o+1; M(o,m)=(ph[o]==3 -> 4 : 2)
     :: else -> M(o,m)=(ph[o]==3 -> 4 : 3) fi }   /* whose answer is lost may have made a copy: a grave */
inline release(x) { holds[x]=0; gone[x]=now+1; rel[x*3]=1; rel[x*3+1]=1; rel[x*3+2]=1;
  k=0; do :: k<OPS -> if :: ph[k]==2 && CLIENT(k)==x -> ph[k]=4 :: else fi; k++ :: else -> break od; k=0 }

/* What follows from a look. */
inline finish(h) {
  c=0; if :: SEEN(h,1)>=Q -> c=1 :: SEEN(h,2)>=Q -> c=2 :: else fi;
  k=0;
  do :: k<3 ->
     if :: sawV[h*3+k]==c && MAJORITY -> stray[h*3+k]=0
        :: else ->
           if :: !sawV[h*3+k] -> gift[h*3+k]=c; stray[h*3+k]=0
              :: sawV[h*3+k] && (stray[h*3+k]==sawI[h*3+k] || !TWICE) -> del[h*3+k]=sawI[h*3+k]; delV[h*3+k]=sawV[h*3+k]; stray[h*3+k]=0
              :: else -> stray[h*3+k]=sawI[h*3+k]
           fi
     fi; k++
     :: else -> break od;
  k=0; c=0; stage[h]=0; last[h]=now; looked[h]=0; from[h]=0;
  k=0; do :: k<3 -> sawV[h*3+k]=0; sawI[h*3+k]=0; k++ :: else -> break od; k=0 }

#define A_BEGIN(o)   :: d_step { ph[o]==0 && (o!=2 || (ph[0]==3)) -> begin(o); printf("ACT operation %d begins\n",o) }
#define A_RUN(o,m)   :: d_step { M(o,m)==1 -> execute(o,m); printf("ACT master %d executes operation %d: %d\n",m,o,val[m]) }
#define A_GRANT(o)   :: d_step { ph[o]==1 && MADE(o)>=Q && now<=sent[o]+1 -> ph[o]=2; holds[CLIENT(o)]=1; printf("ACT operation %d is granted\n",o); c_code { REACH(0, "a grant") }; safe() }
#define A_FAIL(o)    :: d_step { ph[o]==1 -> fail(o); printf("ACT operation %d fails\n",o) }
#define A_UNDO(o,m)  :: d_step { M(o,m)==4 -> if :: val[m]==TOKEN(o) && (id[m]==o+1 || !EXACT) -> clear(m); c_code { REACH(1, "an undo") } :: else fi; M(o,m)=3; printf("ACT undo of %d on master %d\n",o,m) }
#define A_RELEASE(x) :: d_step { holds[x] -> release(x); printf("ACT client %d releases\n",x) }
#define A_DELETE(x,m) :: d_step { rel[x*3+m] -> if :: now<=gone[x] && val[m]==x+1 -> clear(m) :: else -> c_code { REACH(2, "a release that a master missed") } fi; rel[x*3+m]=0; printf("ACT master %d executes the release of client %d\n",m,x) }

#define A_LOOK(h)    :: d_step { stage[h]==0 && (last[h]==0 || now>=last[h]+2 || !APART) -> stage[h]=1; from[h]=now; printf("ACT healer %d looks\n",h) }
#define A_READ(h,m)  :: d_step { stage[h]==1 && !(looked[h]&(1<<m)) -> looked[h]=looked[h]|(1<<m); sawV[h*3+m]=val[m]; sawI[h*3+m]=id[m]; printf("ACT healer %d reads master %d: %d\n",h,m,val[m]) }
#define A_FINISH(h)  :: d_step { stage[h]==1 && looked[h]==7 -> finish(h); printf("ACT healer %d knows what to do\n",h) }
#define A_GIFT(h,m)  :: d_step { gift[h*3+m] -> if :: !val[m] -> val[m]=gift[h*3+m]; id[m]=10+h; c_code { REACH(3, "a master that got back what it missed") } :: else fi; gift[h*3+m]=0; printf("ACT healer %d gives to master %d: %d\n",h,m,val[m]) }
#define A_DEL(h,m)   :: d_step { del[h*3+m] -> if :: id[m]==del[h*3+m] || (!EXACT && val[m]==delV[h*3+m]) -> c_code { REACH(4, "a copy that was removed") }; clear(m) :: else fi; del[h*3+m]=0; delV[h*3+m]=0; printf("ACT healer %d removes from master %d\n",h,m) }

#define PER_OM(o,m) A_RUN(o,m) A_UNDO(o,m)
#define PER_O(o) A_BEGIN(o) A_GRANT(o) A_FAIL(o) PER_OM(o,0) PER_OM(o,1) PER_OM(o,2)
#define PER_X(x) A_RELEASE(x) A_DELETE(x,0) A_DELETE(x,1) A_DELETE(x,2)
#define PER_HM(h,m) A_READ(h,m) A_GIFT(h,m) A_DEL(h,m)
#define PER_H(h) A_LOOK(h) A_FINISH(h) PER_HM(h,0) PER_HM(h,1) PER_HM(h,2)

active proctype Run() {
  do
  PER_O(0)
#if AGAIN==1
  PER_O(2)
#endif
  PER_X(0)
#if BOTH==1
  PER_O(1) PER_X(1)
#endif
  PER_H(0)
#if HEALERS==2
  PER_H(1)
#endif
  :: d_step { now<END -> now++; printf("ACT tick %d: masters hold %d %d %d\n",now,val[0],val[1],val[2]) }
  od
}
#endif
