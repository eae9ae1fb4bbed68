/* A promise that a proxy keeps for seconds after its write (register/ahead.go).  Safety only.
 *
 * Proxy 0 has written a value with ballot 1, and a quorum has promised ballot 2 with it.  Any time later it sends one Accept from
 * that promise.  Meanwhile proxy 1 may write the group, Redlock may grant its name, and records may expire.  FAULTS times, a
 * master loses data or a spare one takes its place.  The loss is a flush, a forward clock step that expires the record, or an old
 * snapshot.  The master votes again after a resync, or after a delayed restart once the value's keys have expired.
 *
 * Asserted: an acknowledged write is ordered with the last one while that one's keys live, and has seen any string lock.
 *
 * Abstractions:
 *  - A step reaches each master at most once, and not after its round has ended.  Admissions and changes wait for rounds to end.
 *  - A master that has lost data does not vote: the end of each batch shows its record and its clock.
 *  - A value is the set of the writes in it.  All keys expire at once.  Redlock grants in one step, and no data is lost afterwards.
 */
#define M 4            /* master 3 is the spare one */
#ifndef FAULTS
#define FAULTS 1
#endif

/* The rules.  Each may be switched off, with -DRULE=0. */
#ifndef EXACT
#define EXACT 1        /* a master accepts only if it has promised exactly that ballot */
#endif
#ifndef SINCE
#define SINCE 1        /* a master that was admitted after the promise has no vote in its Accept */
#endif
#ifndef SAMESET
#define SAMESET 1      /* the promise counts only under the members that made it */
#endif
#ifndef COPIES
#define COPIES 1       /* an Accept that becomes a Prepare shows the string lock that it freezes */
#endif

#define IDLE 0
#define PREPARE 1
#define ACCEPT 2
#define KEPT 3         /* the Accept from the kept promise */
#define OVER 4

byte promised[M]; byte accepted[M]; byte value[M];
byte members = 7; byte voting = 7; byte readmitted; byte copies; /* sets of masters */
byte drawn = 2; byte faults = FAULTS; byte latest = 1; bit expired, locked;

byte phase[2]; byte ballot[2]; byte next; byte asked[2]; byte heard[2]; byte done[2]; byte instead;
byte top[2]; byte base[2]; bit saw[2];

#define BIT(m) (1<<(m))
#define BITS(b) (((b)&1)+(((b)>>1)&1)+(((b)>>2)&1)+(((b)>>3)&1))
#define QUIET ((phase[0]==IDLE || phase[0]==OVER) && (phase[1]==IDLE || phase[1]==OVER))
#define COUNTS(p,m) (phase[p]!=KEPT || !SINCE || !(readmitted&BIT(m)))
#define VALID(p) (asked[p]==members || !SAMESET)

c_decl {
  extern int printf(const char *, ...);
  static int seen_[8];
  #define REACH(k, what) if (!seen_[k]) { seen_[k] = 1; printf("reached: %s\n", what); }
}

inline enter(p,to) { phase[p]=to; heard[p]=0; done[p]=0 }
inline stop(p) { enter(p,OVER); ballot[p]=0; asked[p]=0; top[p]=0; base[p]=0; saw[p]=0; if :: p==0 -> instead=0; next=0 :: else fi }
inline learn(p,m) { if :: accepted[m]>top[p] -> top[p]=accepted[m]; base[p]=value[m] :: else fi }
inline store(p,m) { accepted[m]=ballot[p]; value[m]=base[p]|(2<<p) }
inline erase(m) { promised[m]=0; accepted[m]=0; value[m]=0 }
inline merge(m,s) {
  if :: s!=m && (voting&members&BIT(s)) ->
        if :: promised[s]>promised[m] -> promised[m]=promised[s] :: else fi;
        if :: accepted[s]>accepted[m] -> accepted[m]=accepted[s]; value[m]=value[s] :: else fi;
        if :: copies&BIT(s) -> copies=copies|BIT(m) :: else fi
     :: else fi }
inline admit(m) { voting=voting|BIT(m); readmitted=readmitted|BIT(m) }
inline resync(m) { merge(m,0); merge(m,1); merge(m,2); merge(m,3); admit(m) }

inline take(p,m) {
  heard[p]=heard[p]|BIT(m);
  if :: phase[p]==PREPARE && ballot[p]>promised[m] ->
        promised[m]=ballot[p]; done[p]=done[p]|BIT(m); learn(p,m); saw[p]=saw[p] || (copies&BIT(m))
     :: phase[p]==ACCEPT && ballot[p]>=promised[m] -> promised[m]=ballot[p]; store(p,m); done[p]=done[p]|BIT(m)
     :: phase[p]==KEPT && next>promised[m] ->
        if :: promised[m]==2 || !EXACT && promised[m]<2 -> accepted[m]=2; value[m]=3;
              if :: COUNTS(p,m) -> done[p]=done[p]|BIT(m); learn(p,m) :: else fi
           :: else -> if :: COUNTS(p,m) -> instead=instead|BIT(m); learn(p,m); saw[p]=saw[p] || COPIES && (copies&BIT(m)) :: else fi
        fi; promised[m]=next
     :: else fi }

inline acknowledge(p) {
  assert(expired || (base[p]&latest)==latest || (latest&(2<<p)));
  assert(saw[p] || !locked);
  if :: !(latest&(2<<p)) -> latest=base[p]|(2<<p); expired=0 :: else fi; stop(p) }

#define A_TAKE(p,m) :: d_step { phase[p]!=IDLE && (asked[p]&voting&~heard[p]&BIT(m)) -> \
                          printf("ACT master %d takes step %d of proxy %d\n",m,phase[p],p); take(p,m) }
#define PER_P(p) A_TAKE(p,0) A_TAKE(p,1) A_TAKE(p,2) A_TAKE(p,3) \
  :: d_step { phase[p]==PREPARE && BITS(done[p])>=2 -> enter(p,ACCEPT); printf("ACT proxy %d proposes\n",p) } \
  :: d_step { phase[p]==ACCEPT && BITS(done[p])>=2 -> printf("ACT proxy %d acknowledges\n",p); acknowledge(p) } \
  :: d_step { phase[p]!=IDLE && phase[p]!=OVER -> stop(p); printf("ACT the turn of proxy %d fails\n",p) }
#define LOSES(m) faults>0 && (voting&members&BIT(m)) && !locked
#define PER_M(m) \
  :: d_step { LOSES(m) -> faults--; voting=voting&~BIT(m); erase(m); printf("ACT master %d loses its record\n",m) } \
  :: d_step { LOSES(m) && m<3 -> faults--; voting=voting&~BIT(m); promised[m]=2; accepted[m]=1; value[m]=1; \
              printf("ACT master %d restarts from a snapshot\n",m) } \
  :: d_step { QUIET && (members&~voting&BIT(m)) && BITS(members&voting)==2 -> resync(m); printf("ACT master %d is resynced\n",m) } \
  :: d_step { QUIET && (members&~voting&BIT(m)) && expired -> admit(m); printf("ACT master %d has waited\n",m) } \
  :: d_step { QUIET && faults>0 && members==7 && m<3 && BITS(voting&~BIT(m))==2 -> faults--; members=15&~BIT(m); resync(3); \
              printf("ACT master 3 replaces master %d\n",m) } \
  :: d_step { QUIET && expired && promised[m]!=0 && !(copies&BIT(m)) -> erase(m); printf("ACT the record expires on master %d\n",m) }
#define FREE(m) ((members&voting&BIT(m)) && promised[m]==0)
#define GRANT(m,n) :: d_step { !locked && FREE(m) && FREE(n) -> copies=BIT(m)|BIT(n); locked=1; printf("ACT Redlock grants the key on %d and %d\n",m,n) }

inline written(m) { promised[m]=2; accepted[m]=1; value[m]=1 }

active proctype Run() {
  d_step { written(0); written(1) };
  if :: d_step { written(2) } :: skip fi;
  do
  PER_P(0) PER_P(1) PER_M(0) PER_M(1) PER_M(2) PER_M(3)
  GRANT(0,1) GRANT(0,2) GRANT(1,2) GRANT(0,3) GRANT(1,3) GRANT(2,3)
  :: d_step { QUIET && !expired -> expired=1; printf("ACT the keys expire\n") }
  :: d_step { phase[1]==IDLE -> drawn++; ballot[1]=drawn; asked[1]=members; enter(1,PREPARE); printf("ACT proxy 1 prepares\n") }
  :: d_step { phase[0]==IDLE -> drawn++; next=drawn; ballot[0]=2; asked[0]=7; enter(0,KEPT); printf("ACT proxy 0 uses its promise\n") }
  :: d_step { phase[0]==KEPT && VALID(0) && BITS(done[0])>=2 -> printf("ACT proxy 0 acknowledges\n");
              if :: readmitted!=0 -> c_code { REACH(0, "a promise that outlives an admission") } :: else fi; base[0]=1; saw[0]=0; acknowledge(0) }
  :: d_step { phase[0]==KEPT && VALID(0) && BITS(done[0])<2 && BITS(done[0]|instead)>=2 -> printf("ACT proxy 0 proposes with the next ballot\n");
              c_code { REACH(1, "an Accept that becomes a Prepare") }; ballot[0]=next; instead=0; enter(0,ACCEPT) }
  od
}
