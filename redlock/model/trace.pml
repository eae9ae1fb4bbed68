/* Deletes race for one grant on three masters, and count its traces (trace_race.go, trace.lua).  Safety only.
 *
 * Each of D deleters sends its delete to all masters.  Deleter d has the rank d.  A call may be unsent or stay unanswered, and its
 * answer may be lost, unless LOSS=0.  Each deleter may ask TRIES more times.  The third copy may be missing, or arrive late.
 *
 * Asserted: at most one deleter answers 1.  If a copy was removed, not all answer 0.
 *
 * Abstractions:
 *  - The first try and the first ask are one step.  A first try that finds no copy takes no master, so it equals a delayed call.
 *  - The three answers at the end of Deleter are the cases of `standing`.  A deleter may act on any that applies, or wait.
 *  - A deleter that fails is one that never answers.
 *  - All deleters leave traces.  So the copies decide only for a deleter without a rival, and then agree with its traces.
 *  - Lent traces are given ones.  A winner does not confirm its traces, and none expires or is lost.
 */
#ifndef D
#define D 3
#endif
#ifndef TRIES
#define TRIES 1
#endif
#ifndef LOSS
#define LOSS 1
#endif

/* The rules.  Each may be switched off, with -DRULE=0. */
#ifndef MAJORITY
#define MAJORITY 1     /* only a quorum of traces wins, and not the first master that has answered */
#endif
#ifndef MARK
#define MARK 1         /* the trace of an ask stays when a rival removes a late copy */
#endif
#ifndef RANK
#define RANK 1         /* a deleter that has removed a copy gives way only to a higher rank */
#endif
#ifndef STAYS
#define STAYS 1        /* and only if it cannot have a quorum */
#endif
#ifndef TAKEN
#define TAKEN 1        /* a master that has shown its own trace may add to that quorum, even if the next ask is unsent */
#endif
#ifndef ORIGINAL
#define ORIGINAL 1     /* given traces do not prove that a rival has won */
#endif

/* The kinds of a trace, and the two votes that show none. */
#define PASSED 1
#define REMOVED 2
#define GIVEN 3
#define UNSENT 4
#define UNHEARD 5

bit copy[3]; byte owner[3]; byte kind[3]; /* of each master */
bit late, anyRemoved; byte winners, ended;

c_decl {
  extern int printf(const char *, ...);
  static int seen_[8];
  #define REACH(k, what) if (!seen_[k]) { seen_[k] = 1; printf("reached: %s\n", what); }
}

/* countTraces, on the votes of deleter d. */
#define HEARD(m) (vote[m]<=GIVEN)
#define OWN(m) (HEARD(m) && by[m]==d)
#define RIVAL(m) (HEARD(m) && by[m]!=d)
#define OWN_AS(m,k) (OWN(m) && vote[m]==k)
#define PROOF(m) (RIVAL(m) && (vote[m]!=GIVEN || !ORIGINAL))
#define PAIR(m,n) (PROOF(m) && PROOF(n) && by[m]==by[n])
#define REMOVER(m) (RIVAL(m) && vote[m]==REMOVED -> by[m] : 0)
#define KEPT(m) (vote[m]==UNSENT && by[m]==d)
#define MAX(x,y) ((x)>(y) -> (x) : (y))
#define COUNT_OWN(k) (OWN_AS(0,k)+OWN_AS(1,k)+OWN_AS(2,k))

#define heard (HEARD(0)+HEARD(1)+HEARD(2))
#define unheard ((vote[0]==UNHEARD)+(vote[1]==UNHEARD)+(vote[2]==UNHEARD))
#define mine (OWN(0)+OWN(1)+OWN(2))
#define possible (mine+(STAYS -> unheard : 0)+(TAKEN -> KEPT(0)+KEPT(1)+KEPT(2) : 0))
#define removed COUNT_OWN(REMOVED)
#define beaten (PAIR(0,1) || PAIR(0,2) || PAIR(1,2))
#define highest MAX(REMOVER(0),MAX(REMOVER(1),REMOVER(2)))
#define hasFirst (heard>=2 && (HEARD(0) -> OWN(0) : OWN(1)))

#define leads (!beaten && removed>0 && (mine>=2 || !MAJORITY && hasFirst))
#define yields (!beaten && heard>=2 && (removed+unheard==0 || possible<2 && highest>(RANK -> d : 0)))

inline execute(m) {
  if :: owner[m]==0 || copy[m] && (!MARK || owner[m]==d && kind[m]==PASSED) -> owner[m]=d; kind[m]=(copy[m] -> REMOVED : PASSED)
     :: else -> if :: copy[m] -> c_code { REACH(0, "a trace that precedes its copy") } :: else fi
  fi;
  anyRemoved=anyRemoved || copy[m]; copy[m]=0; sent[m]=0 }

inline forget(m) { by[m]=0; vote[m]=0 }
inline finish() { done=1; ended++; tries=0; forget(0); forget(1); forget(2) }
inline offer(m) { gives[m]=heir>0 && (OWN(m) || vote[m]==UNHEARD) }

/* A deleter asks again wherever it has not removed the copy, unless that call is unanswered.  A gift follows the delete. */
#define PER_M(m) \
  :: d_step { sent[m] && !done -> execute(m); by[m]=owner[m]; vote[m]=kind[m]; \
              printf("ACT master %d answers deleter %d with trace %d of %d\n",m,d,kind[m],owner[m]) } \
  :: d_step { sent[m] && (LOSS || done) -> execute(m); printf("ACT master %d executes the call of deleter %d, which gets no answer\n",m,d) } \
  :: d_step { sent[m] -> sent[m]=0; vote[m]=(done -> 0 : UNSENT); printf("ACT deleter %d cannot send to master %d\n",d,m) } \
  :: d_step { !done && tries<TRIES && vote[m]!=UNHEARD && !OWN_AS(m,REMOVED) -> tries++; sent[m]=1; by[m]=(by[m]==d -> d : 0); vote[m]=UNHEARD; \
              printf("ACT deleter %d asks master %d again\n",d,m) } \
  :: d_step { gives[m] && !sent[m] -> gives[m]=0; printf("ACT master %d hands any trace of %d to %d\n",m,d,heir); \
              if :: owner[m]==d -> owner[m]=heir; kind[m]=GIVEN :: else fi; heir=(gives[0]+gives[1]+gives[2]>0 -> heir : 0) }

proctype Deleter(byte d) {
  bit sent[3]=1, gives[3], done;
  byte by[3], vote[3]=UNHEARD, tries, heir;
end:
  do
  PER_M(0) PER_M(1) PER_M(2)
  :: d_step { !done && leads -> printf("ACT deleter %d answers 1\n",d);
              if :: COUNT_OWN(PASSED)>0 -> c_code { REACH(1, "a win by a master without a copy") } :: else fi;
              if :: COUNT_OWN(GIVEN)>0 -> c_code { REACH(2, "a win by a given trace") } :: else fi;
              winners++; finish() }
  :: d_step { !done && beaten -> printf("ACT deleter %d has lost\n",d); c_code { REACH(3, "a rival with a quorum") }; finish() }
  :: d_step { !done && yields -> heir=highest; printf("ACT deleter %d gives way to %d\n",d,heir);
              offer(0); offer(1); offer(2); finish() }
  od
}

init {
  byte i;
  atomic {
    copy[0]=1; copy[1]=1;
    if :: copy[2]=1 :: late=1 fi;
    for (i : 1 .. D) { run Deleter(i) }
  }
end:
  do
  :: d_step { late -> late=0; copy[2]=1; printf("ACT the copy reaches master 2\n") }
  :: d_step { winners>1 -> assert(false) }
  :: d_step { ended==D && anyRemoved && winners==0 -> assert(false) }
  od
}
