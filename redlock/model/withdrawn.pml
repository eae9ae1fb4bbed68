/* When the record of a group may expire while a master is withdrawn (register/withdrawn.go, register/life.go).
 *
 * Proxies take and release one lock. The last master leaves, is withdrawn, and returns with its data, any number of times.
 * Asserted: no quorum shows a live lock that a later write has replaced, and every quorum shows the present lock.
 *
 * Abstractions:
 *  - A write is one step. A quorum promises, and any quorum accepts. register.pml and outcome.pml cover unfinished writes.
 *    Of five masters, writes use three overlapping quorums or all that are present. The assertion reads every quorum.
 *  - Shortening is a later step on each master. A write in between outbids it.
 *  - A master returns without a sweep, as after a delayed restart. The newest record may be copied to it at any later time.
 *  - A return changes the version on all masters at once. register/README.md describes the exception.
 *  - Each write may follow the rules of release 0.7.0, or come from a proxy that does not see the withdrawal.
 *  - Times count down in ticks. Margins are left out, so a record expires as early as the rules allow.
 */
#ifndef N
#define N 3
#endif
#ifndef WRITES
#define WRITES 4
#endif

/* The rules. Each may be switched off, with -DRULE=0. */
#ifndef BOUND
#define BOUND 1   /* a mark keeps the horizon from before the withdrawal */
#endif
#ifndef VERSION
#define VERSION 1 /* a return voids the marks */
#endif
#ifndef PRESENT
#define PRESENT 1 /* a marked record gets a TTL only if all members that are not withdrawn have promised */
#endif
#ifndef SHOWN
#define SHOWN 1   /* that TTL covers the values which they have shown */
#endif
#ifndef ALL
#define ALL 1     /* a record is shortened only if all of those members have accepted its value */
#endif

#define Q (N/2+1)
#define EVERY ((1<<N)-1)
#define LAST (1<<(N-1))
#define FOREVER 9
#define HAS(set,m) (((set)>>(m))&1)
#define SIZE(set) (HAS(set,0)+HAS(set,1)+HAS(set,2)+HAS(set,3)+HAS(set,4))
#define MAX(a,b) ((a)>(b) -> (a) : (b))
#define AGE(t) t=(t>0 && t<FOREVER -> t-1 : t)
#define EACH for (i : 0 .. N-1)

/* If marked is set, horizon is the mark's bound. ttl is that of the record, and lock that of the key in it. */
typedef Record { byte ballot; byte lock; byte horizon; bit marked; byte ttl };
Record rec[N];
byte writes, held;         /* the last ballot, and the time that its lock has left */
bit withdrawn;
byte toCut; Record cut;    /* the masters that have yet to shorten their record, and the result */
byte promised, accepted, lease, i, set, top, bound, whole, life; bit old, sees, marks; /* 0 between steps */

c_decl {
  extern int printf(const char *, ...);
  static int seen_[4];
  #define REACH(k, what) if (!seen_[k]) { seen_[k] = 1; printf("reached: %s\n", what); }
}

inline newest(among) {
  top=N;
  EACH { if :: HAS(among,i) && (top==N || rec[i].ballot>rec[top].ballot) -> top=i :: else fi } }

#define store(r,b,l,h,m,t) r.ballot=b; r.lock=l; r.horizon=h; r.marked=m; r.ttl=t

inline check() {
  for (set : 1 .. EVERY) { if :: SIZE(set)==Q -> newest(set); assert(rec[top].lock==held) :: else fi }
  set=0; top=0; i=0 }

#define COMPLETE(set) (((set)|(sees -> LAST : 0))==EVERY)

inline write() {
  newest(promised);
  whole=(rec[top].marked -> FOREVER : MAX(rec[top].horizon,lease));
  bound=(BOUND -> rec[top].horizon : 0);
  marks=sees && bound<FOREVER && (whole==FOREVER || !old && whole>bound);
  life=(marks -> FOREVER : whole);
  if :: marks && !old && (COMPLETE(promised) || !PRESENT) ->
        life=MAX(bound,lease);
        EACH { if :: HAS(promised,i) && SHOWN -> life=MAX(life,rec[i].lock) :: else fi }
        c_code { REACH(0, "a marked record with a TTL") }
     :: else fi;
  writes++;
  EACH { if :: HAS(accepted,i) -> store(rec[i],writes,lease,(marks -> bound : whole),marks,life) :: else fi }

  bound=(marks -> bound : (sees -> whole : 0));
  if :: (COMPLETE(accepted) || !ALL) && MAX(bound,lease)<life ->
        toCut=accepted; marks=marks && !old && lease>bound;
        store(cut,writes,lease,(marks -> bound : MAX(bound,lease)),marks,MAX(bound,lease));
        if :: sees && cut.ttl==0 && held>0 && held<FOREVER -> c_code { REACH(1, "a released lease ends early") } :: else fi
     :: else -> toCut=0; store(cut,0,0,0,0,0) fi;
  held=lease }

inline pick(quorum) {
#if N==3
  if :: quorum=3 :: quorum=5 :: quorum=6 :: quorum=7 fi;
#else
  if :: quorum=7 :: quorum=14 :: quorum=28 :: quorum=31 fi;
#endif
  quorum=(withdrawn -> quorum&~LAST : quorum) }

#define unmark(r) if :: r.marked && VERSION -> r.marked=0; r.horizon=FOREVER :: else fi
#define age(r) AGE(r.lock); AGE(r.horizon); AGE(r.ttl)

#define MASTER(m) \
  :: d_step { HAS(toCut,m) -> toCut=toCut&~(1<<m); store(rec[m],cut.ballot,cut.lock,cut.horizon,cut.marked,cut.ttl); printf("ACT master %d shortens its record\n",m) } \
  :: d_step { rec[m].ballot>0 && rec[m].ttl==0 -> store(rec[m],0,0,0,0,0); printf("ACT the record on master %d expires\n",m); check() }

active proctype Run() {
  do
  :: atomic { writes<WRITES ->
       pick(promised);
       if :: SIZE(promised)>=Q -> pick(accepted) :: else fi;
       if :: SIZE(accepted)>=Q ->
             if :: lease=0 :: lease=1 :: lease=2 :: lease=FOREVER fi;
             if :: withdrawn -> sees=1 :: withdrawn -> sees=1; old=1 :: skip fi;
             d_step { printf("ACT lease %d: masters %d promise, %d accept; sees a withdrawal %d, 0.7.0 %d\n",lease,promised,accepted,sees,old); write(); check() }
          :: else fi;
       promised=0; accepted=0; lease=0; bound=0; whole=0; life=0; old=0; sees=0; marks=0 }
  :: d_step { printf("ACT time passes\n"); EACH { age(rec[i]) }; age(cut); AGE(held); check() }
  :: d_step { !withdrawn -> withdrawn=1; printf("ACT the last master is withdrawn\n") }
  :: d_step { withdrawn -> withdrawn=0; EACH { unmark(rec[i]) }; unmark(cut); i=0; printf("ACT it returns\n") }
  :: d_step { !withdrawn -> newest(EVERY); store(rec[N-1],rec[top].ballot,rec[top].lock,rec[top].horizon,rec[top].marked,rec[top].ttl); printf("ACT it gets the newest record\n"); check() }
  MASTER(0) MASTER(1) MASTER(2)
#if N==5
  MASTER(3) MASTER(4)
#endif
  od
}
