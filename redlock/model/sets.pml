/* How the set of masters changes (masters/change.go, membership/sets.go, membership/evaluation.go, membership/rules.go, masters/upstream_record.go, membership/voters.go, round.go; redlock/masters/README.md#membership-and-resync).  Safety only.
 *
 * Two proxies.  Each looks at any of the masters at any time, finds the newest set among their records, and writes the record that
 * follows, one master at a time and as late as it likes, by compare-and-swap.  Each may begin the changes that are its own, so that two
 * changes of one epoch may be begun at once: the lock around a change is not modelled.  A proxy that does nothing is late, or dead.
 *
 * Asserted, in every state:
 *  (1) clients A and B never both get the lock, which does not expire here;
 *  (2) no proxy can tell a holder that the lock is not his: those that may have it, and those that do not vote, are a quorum;
 *  (3) a set that some proxy had a quorum of votes in is never replaced by another one of its epoch, or by an older one;
 *  (4) no two changes of one epoch are both stored as decided.
 *
 * The proxies in OLD follow release 0.5.0, which lacks the rules HALF, SEAL, ORDER, PAIR, WITNESS and RESUME.
 *
 * Abstractions:
 *  - Masters are known by what they are; that a place in the records belongs to one of them is not modelled (membership/sets.go, findPlaces).
 *  - A set is its number; which masters it has, what it was made of and by whom is in tables, by configuration (CONF).
 *  - A look is one step, at what the masters hold then.  What follows from it lasts until the next look.
 *  - Serial numbers end at 3: a master that would need a higher one does not vote again.
 *  - A resync is one step for all sources that the proxy believes to vote (resync.pml has it in full), and another one until the
 *    admission.  The wait ahead of it ends the rounds that counted votes from before: they lose those votes here.
 *  - A sealed master shows nothing but its seal.
 *  - Horizons only with HORIZON, and not for a proxy that starts then: it can take an old set for the one in force (README.md).
 *  - An attempt that does not count, or fails, leaves copies anywhere at any time, and they vanish whenever they like: with NOISE.
 *
 * Its choices are atomic sequences, so it is searched depth-first: spin -D… -a sets.pml; gcc -DSAFETY -DNOREDUCE pan.c; ./pan -E -m4000000
 */
#ifndef CONF
#define CONF 1
#endif
#ifndef CR
#define CR 0           /* masters that restart empty */
#endif
#ifndef STEPS
#define STEPS 0        /* clock steps: a master loses its locks and nothing else */
#endif
#ifndef PR
#define PR 0           /* proxies that start anew */
#endif
#ifndef NT
#define NT 2           /* clients; 1 is enough for (2) and (3) */
#endif
#ifndef BOTH
#define BOTH 1         /* 0: only proxy 0 begins a change */
#endif
#ifndef LATE
#define LATE 0         /* 1: proxy 1 never looks at the records again */
#endif
#ifndef VIEWS
#define VIEWS 0        /* looks at some of the masters that have records of one set */
#endif
#ifndef NOISE
#define NOISE 0        /* late SETs, and attempts that fail and are undone */
#endif
#ifndef HORIZON
#define HORIZON 0      /* 1: masters are admitted without peers, when all that they have forgotten has expired: only (3) is looked at */
#endif
#ifndef VICTIMS
#define VICTIMS 31     /* a mask of the masters that may restart */
#endif
#ifndef SNAPSHOT
#define SNAPSHOT 0     /* 1: master 0 restarts with its last record of the previous set */
#endif
#ifndef SIGHT
#define SIGHT 1        /* a look is at so many masters or more */
#endif
#ifndef ONCE
#define ONCE 0         /* 1: a master is admitted only at its first attempt, which makes the search much smaller */
#endif
#ifndef OLD
#define OLD 2          /* a mask of proxies */
#endif
#ifndef MINE
#define MINE 7         /* the masters that proxy 0 proposes in CONF 3 */
#endif
#ifndef RIVAL
#define RIVAL 14       /* the masters that proxy 1 proposes in CONF 3 and 9 */
#endif
#define NEW(p) (!BIT(OLD,p))

/* The rules.  Each may be switched off, with -DRULE=0.  MAJORITY, ALLVOTE, OUTDATED and MERGE were not found to be needed here (README.md). */
#ifndef CAS
#define CAS 1          /* a record is replaced by compare-and-swap */
#endif
#ifndef FIRST
#define FIRST 1        /* a master takes only the first change of an epoch */
#endif
#ifndef SETENDS
#define SETENDS 1      /* the votes of a master for the old set end with its record */
#endif
#ifndef ROUNDSEATS
#define ROUNDSEATS 1   /* a round gets no votes of other seats than it began with */
#endif
#ifndef MAJORITY
#define MAJORITY 1     /* a set has votes only when q masters have its record */
#endif
#ifndef DECIDED
#define DECIDED 1      /* … and a majority of the set before had it */
#endif
#ifndef MEMORY
#define MEMORY 1       /* a proxy does not go back to a set from before one that it has seen decided */
#endif
#ifndef JOINSYNC
#define JOINSYNC 1     /* what joins is resynchronised first */
#endif
#ifndef ALLVOTE
#define ALLVOTE 1      /* a change is begun only when all others vote */
#endif
#ifndef OUTDATED
#define OUTDATED 1     /* a master with a record older than that before the last change is resynchronised */
#endif
#ifndef MERGE
#define MERGE 1        /* what the records from before the change say of admissions is kept */
#endif
#ifndef REFILL
#define REFILL 1       /* before one leaves an odd number, others are resynchronised */
#endif
#ifndef LEAVEFIRST
#define LEAVEFIRST 1   /* … after its votes have ended, */
#endif
#ifndef LEAVEOWN
#define LEAVEOWN 1     /* … which its own record must say */
#endif
#ifndef WAIT
#define WAIT 1         /* a resync waits for rounds to end */
#endif
#ifndef HALF
#define HALF 1         /* two of four records confirm an admission while the joiner is empty; 2: while any master is */
#endif
#ifndef SEAL
#define SEAL 1         /* the seal of the master that leaves four decides the change */
#endif
#ifndef ORDER
#define ORDER 1        /* such a change goes to the first remaining master before any other */
#endif
#ifndef ANCHOR
#define ANCHOR 1       /* no seal once that master has been readmitted */
#endif
#ifndef PAIR
#define PAIR 1         /* the first two masters decide the second step of a replacement; 2: any two do */
#endif
#ifndef WITNESS
#define WITNESS 1      /* until then, the joiner votes only beside one of those two */
#endif
#ifndef RESUME
#define RESUME 1       /* a master that lost nothing may vote again without its refill */
#endif
#ifndef CANCEL
#define CANCEL 1       /* that cancels the removal */
#endif

/* The configurations: masters, sets as masks, what each was made of (7: nothing), its epoch, and whose change it is; 3 bits each but the mask. */
#define TAB(a,b,c,d,w) ((a)|((b)<<(w))|((c)<<(2*(w)))|((d)<<(3*(w))))
#if CONF==1            /* 3 to 4, by both at once */
#define M 4
#define NS (2+BOTH)
#define MEMS TAB(7,15,15,0,6)
#define PRES TAB(7,0,0,7,3)
#define EPS TAB(0,1,1,0,3)
#define BYS TAB(2,0,1,2,3)
#elif CONF==2          /* replace in 3: each replaces another one by the fourth */
#define M 4
#define NS (2+BOTH)
#define MEMS TAB(7,11,13,0,6)
#define PRES TAB(7,0,0,7,3)
#define EPS TAB(0,1,1,0,3)
#define BYS TAB(2,0,1,2,3)
#elif CONF==3          /* 4 to 3: each removes another one, or replaces it by the fifth */
#if MINE>15 || RIVAL>15
#define M 5
#else
#define M 4
#endif
#define NS (2+BOTH)
#define MEMS TAB(15,MINE,RIVAL,0,6)
#define PRES TAB(7,0,0,7,3)
#define EPS TAB(0,1,1,0,3)
#define BYS TAB(2,0,1,2,3)
#elif CONF==4          /* 5 to 4, with the refill */
#define M 5
#define NS 2
#define MEMS TAB(31,15,0,0,6)
#define PRES TAB(7,0,7,7,3)
#define EPS TAB(0,1,0,0,3)
#define BYS TAB(2,0,2,2,3)
#elif CONF==5          /* 4 to 5 */
#define M 5
#define NS 2
#define MEMS TAB(15,31,0,0,6)
#define PRES TAB(7,0,7,7,3)
#define EPS TAB(0,1,0,0,3)
#define BYS TAB(2,0,2,2,3)
#elif CONF==6          /* 3 to 4, and one of the first leaves: a replacement in two steps */
#define M 4
#define NS 4
#define MEMS TAB(7,15,14,11,6)
#define PRES TAB(7,0,1,1,3)
#define EPS TAB(0,1,2,2,3)
#define BYS TAB(2,0,1,0,3)
#elif CONF==7          /* two leave 5 at once, which masters/change.go does not do */
#define M 5
#define NS 2
#define MEMS TAB(31,7,0,0,6)
#define PRES TAB(7,0,7,7,3)
#define EPS TAB(0,1,0,0,3)
#define BYS TAB(2,0,2,2,3)
#elif CONF==8          /* two replacements in 3, one after the other */
#define M 5
#define NS 3
#define MEMS TAB(7,11,25,0,6)
#define PRES TAB(7,0,1,7,3)
#define EPS TAB(0,1,2,0,3)
#define BYS TAB(2,0,1,2,3)
#elif CONF==9          /* master 3 replaces master 2 in two steps; the second needs only masters 0 and 1 */
#define M 4
#define NS (3+BOTH)
#define MEMS TAB(7,15,11,RIVAL,6)
#define PRES TAB(7,0,1,1,3)
#define EPS TAB(0,1,2,2,3)
#define BYS TAB(2,0,0,1,3)
#endif
#define MEM(s) ((MEMS>>(6*((s)&3)))&63)
#define PRE(s) ((PRES>>(3*(s)))&7)
#define EP(s) ((EPS>>(3*(s)))&7)
#define BY(s) ((BYS>>(3*(s)))&7)
#define STAY(s) (MEM(s)&MEM(PRE(s)))
#define LEAVES(s) (MEM(PRE(s))&~MEM(s))
#define CNT(b) (((b)&1)+(((b)>>1)&1)+(((b)>>2)&1)+(((b)>>3)&1)+(((b)>>4)&1))
#define NEED(s) (CNT(MEM(s))/2+1)
#define BIT(b,m) (((b)>>(m))&1)
#define LOWEST(b) CNT(((b)&-(b))-1)
#define SECONDSTEP(s) (CONF==9 && MEM(s)==11)

/* A record: of each master the admission, serial * 4 + identity, then the set, and whether it is known to be decided.  Identity 0 and 1 are
 * the lives of a master; that it leaves, and that it has none, are newer at the same serial. */
#define NONE (1<<28)
#define LEAVING 2
#define GONE 3
#define ADM(r,k) (((r)>>(4*(k)))&15)
#define PUT(r,k,a) (((r)&~(15<<(4*(k))))|((a)<<(4*(k))))
#define ALLADM ((1<<24)-1)
#define SERIAL(a) ((a)>>2)
#define ID(a) ((a)&3)
#define UP(a,id) ((SERIAL(a)+1)*4+(id))
#define SETOF(r) (((r)>>24)&7)
#define SETTLED(r) (((r)>>27)&1)
#define OF(r,s) ((r)!=NONE && SETOF(r)==(s))
/* A record from before the last change, and one that is older. */
#define BEFORE(r,s) ((r)!=NONE && PRE(s)!=7 && SETOF(r)!=(s) && (SETOF(r)==PRE(s) || LOSER(r,s) || (!OUTDATED && OLDER(r,s)) || (!FIRST && EP(SETOF(r))==EP(s))))
#define LOSER(r,s) (won && PRE(SETOF(r))==PRE(s) && !SETTLED(r) && STAY(SETOF(r))==MEM(SETOF(r)))   /* undoLosers, for removals */
#define OLDER(r,s) ((r)!=NONE && EP(SETOF(r))+1<EP(s))

int rec[M]; byte val[M]; byte life;              /* the record, 0 or A (1) or B (2), who is in his second life */
byte pset[2]; byte bel[2];                       /* the set that a proxy acts in, and who votes there */
byte todo[2]; int text[2];                       /* masters to be written, as long as their record is what was seen; the new record */
byte mem[2];                                     /* the newest set that it has seen decided */
byte lost[2]; byte restored[2];                  /* who has to be resynchronised, and who was */
byte step[2]; byte stepser;                      /* whose clock stepped; the serial that this invalidates */
byte got[2]; byte via[2]; byte oset[2]; bit granted[2]; /* of A and B: votes, proxy, seats of the round */
byte force;                                      /* sets that had a quorum of votes */
byte co;                                         /* how far proxy 0 is with the refill: 2k+1 ordered, 2k+2 done */
byte sealed[M];                                  /* the change that has sealed a master */
byte toseal[2];                                  /* the change whose leaver a proxy is about to seal */
byte anchor[NS];                                 /* the first remaining master's serial in a change that may be sealed, or 0 */
byte stored;                                     /* changes that were stored as decided */
byte refilling;                                  /* the admission by which proxy 0 has ended an intact master's vote */
byte seals, won, head, leaver;                   /* scratch: changes with a seal in sight; s is decided; its first master and its leaver */
int snapshot = NONE;
byte losses = CR; byte steps = STEPS; byte starts = PR;
byte pp, mm, cc, vv;                              /* what a step is about, 0 between steps */
byte i, k, a, s, e, out, fresh, n; int mg, r; byte known, conflict, ok; /* scratch, 0 between steps */

c_decl {
  extern int printf(const char *, ...);
  static int seen_[16];
  #define REACH(k, what) if (!seen_[k]) { seen_[k] = 1; printf("reached: %s\n", what); }
}

/* Masters of set x with its record, among those in sight that were in the set before. */
#define IN(m,x,vis) (m<M && BIT(vis,m) && OF(rec[(m)%M],x) && (PRE(x)==7 || BIT(STAY(x),m)))
#define HAVE(x,vis) (IN(0,x,vis)+IN(1,x,vis)+IN(2,x,vis)+IN(3,x,vis)+IN(4,x,vis))
#define SEENSETTLED(m,x,vis) (m<M && BIT(vis,m) && OF(rec[(m)%M],x) && SETTLED(rec[(m)%M]))
#define ISDECIDED(x,vis) (PRE(x)==7 || BIT(seals,x) || HAVE(x,vis)>=CNT(MEM(PRE(x)))/2+1 || (DECIDED && \
  (SEENSETTLED(0,x,vis) || SEENSETTLED(1,x,vis) || SEENSETTLED(2,x,vis) || SEENSETTLED(3,x,vis) || SEENSETTLED(4,x,vis))))

/* removalCannotLose: half of the old set has a removal, the first master among them, and one that stays is empty. */
#define EMPTY(m,x,vis) (m<M && BIT((vis)&MEM(x),m) && rec[(m)%M]==NONE)
#define CANNOTLOSE(x,vis) (PRE(x)!=7 && STAY(x)==MEM(x) && IN(0,x,vis) && 2*HAVE(x,vis)>=CNT(MEM(PRE(x))) && \
  (EMPTY(1,x,vis) || EMPTY(2,x,vis) || EMPTY(3,x,vis) || EMPTY(4,x,vis)))

/* Takes the sealed masters out of sight. */
inline readseals(p,vis) {
  i=0; do :: i<M ->
     if :: BIT(vis,i) && sealed[i] -> vis=vis&~(1<<i); seals=seals|(NEW(p)<<sealed[i]) :: else fi;
     i++ :: else -> break od; i=0 }

/* breakTie, for changes that take a master out of four.  n is the winner, or NS. */
#define CHOSE(m,vis) (BIT(vis,m) && rec[m]!=NONE && EP(SETOF(rec[m]))==e)
inline removals(vis) { a=0; k=0; do :: k<4 -> a=a+(CHOSE(k,vis) && (15&~MEM(SETOF(rec[k])))==leaver); k++ :: else -> break od; k=0 }
inline breaktie(vis) {
  i=0; ok=0; do :: i<4 ->
     leaver=(CHOSE(i,vis) -> 15&~MEM(SETOF(rec[i])) : 1<<i); removals(vis);
     if :: !CHOSE(i,vis) && a<3 -> n=NS; ok=9
        :: CHOSE(i,vis) && a>ok -> n=SETOF(rec[i]); ok=a
        :: else fi;
     i++ :: else -> break od; i=0; ok=0; a=0;
  if :: n<NS -> won=1; c_code { REACH(7, "a tie is broken") } :: else fi }

/* setInForce: the newest set in sight is s. */
inline choose(p,vis) {
  known=0; conflict=0; s=pset[p]; e=0;
  i=0; do :: i<M ->
     if :: BIT(vis,i) && rec[i]!=NONE ->
           if :: !known || EP(SETOF(rec[i]))>e -> s=SETOF(rec[i]); e=EP(s); conflict=0; known=1
              :: known && EP(SETOF(rec[i]))==e && SETOF(rec[i])!=s && FIRST -> conflict=1
              :: else -> skip fi
        :: else fi;
     i++ :: else -> break od; i=0;
  if :: conflict ->
        n=0; do :: n<NS && !(EP(n)==e && PRE(n)!=7 && ISDECIDED(n,vis)) -> n++ :: else -> break od;
        if :: n<NS && BIT(seals,n) -> c_code { REACH(8, "a seal beside a rival") }
           :: n==NS && MEM(PRE(s))==15 -> breaktie(vis)
           :: else fi;
        if :: n<NS -> s=n; conflict=0; c_code { REACH(1, "of two changes one is decided") } :: else -> c_code { REACH(2, "two changes, none decided") } fi
     :: else fi;
  if :: MEMORY && known && EP(mem[p])>EP(s) -> s=mem[p]; conflict=0; c_code { REACH(5, "an older set, which a proxy knows to be over") } :: else fi;
  n=0; e=0 }

/* What the records in sight say of admissions. */
inline gather(vis) {
  mg=0;
  i=0; do :: i<M && BIT(MEM(s),i) ->
     a=((PRE(s)!=7 && !BIT(MEM(PRE(s)),i)) -> 4+GONE : 0);
     k=0; do :: k<M ->
        if :: BIT(vis,k) && (OF(rec[k],s) || (BEFORE(rec[k],s) && BIT(MEM(SETOF(rec[k])),i) && BIT(STAY(s),i) && (MERGE || a==0))) && ADM(rec[k],i)>a -> a=ADM(rec[k],i) :: else fi;
        k++ :: else -> break od; k=0;
     mg=PUT(mg,i,a); i++
  :: i<M && !BIT(MEM(s),i) -> i++
  :: else -> break od; i=0; a=0 }

#define STEPPER 0      /* the master whose clock steps */
#define LIFE(m) BIT(life,m)
inline admit(m) { mg=PUT(mg,m,UP(ADM(mg,m),LIFE(m))); fresh=fresh|(1<<m) }
inline lose(m) { out=out|(1<<m); n=n|(1<<m) }

/* consider: ord is 1 for the order that w leaves, 2 that it is refilled, 3 that its refill is given up.  n: who has lost something. */
inline consider(p,vis,ord,w) {
  out=0; fresh=0; n=0;
  i=0; do :: i<M && BIT(MEM(s),i) ->
     if :: ord==1 && w==i -> mg=PUT(mg,i,UP(ADM(mg,i),LEAVING)) :: else fi;
     r=rec[i]; a=ADM(mg,i); k=OF(r,s) || BEFORE(r,s); ok=!(BIT(step[p],i) && stepser>=SERIAL(a));
     if :: !BIT(vis,i) || (r!=NONE && !k && !OLDER(r,s)) -> out=out|(1<<i)
        :: else ->
           if :: ord==2 && w==i -> mg=PUT(mg,i,UP(a,GONE)); lose(i); refilling=(ID(a)==LIFE(i) && k && ok -> UP(a,GONE) : 0)
              :: ord==3 && w==i && SERIAL(a)<3 && a==refilling && k && !BIT(step[p],i) ->
                 admit(i); c_code { REACH(9, "a refill is given up") };
                 if :: CANCEL -> mg=PUT(mg,M-1,UP(ADM(mg,M-1),GONE)); co=99 :: else fi
              :: !(ord==2 && w==i) && SERIAL(a)<3 && !(ONCE && ID(a)==LIFE(i)) && (BIT(restored[p],i) || (!JOINSYNC && r==NONE && a==4+GONE)) && !(ID(a)==LIFE(i) && k && ok) -> admit(i)
              :: else ->
                 if :: ID(a)==LEAVING -> out=out|(1<<i)
                    :: ID(a)!=LEAVING && (ID(a)!=LIFE(i) || !k) -> lose(i)
                    :: ID(a)!=LEAVING && ID(a)==LIFE(i) && k && !ok && SERIAL(a)<3 -> mg=PUT(mg,i,UP(a,GONE)); lose(i)
                    :: ID(a)!=LEAVING && ID(a)==LIFE(i) && k && !ok && SERIAL(a)==3 -> lose(i)
                    :: else -> skip fi
           fi
     fi;
      i++
  :: i<M && !BIT(MEM(s),i) -> i++
  :: else -> break od; i=0; r=0; a=0; k=0; ok=0 }

/* count: who votes. */
inline stand(p,vis) {
  bel[p]=0;
  ok=0; e=0; i=0; do :: i<M ->   /* halfSuffices: e records can be read */
     e=e+(BIT(vis,i) && OF(rec[i],s));
     ok=ok || (BIT(n,i) && rec[i]==NONE && (HALF==2 || (PRE(s)!=7 && !BIT(MEM(PRE(s)),i))));
     i++ :: else -> break od;
  ok=ok && HALF && NEW(p) && CNT(MEM(s))==4 && e==2; e=0;
  if :: known && !conflict && (!DECIDED || SETTLED(mg)) ->
        i=0; do :: i<M ->
           if :: BIT(MEM(s),i) && !BIT(out,i) && OF(rec[i],s) && ADM(rec[i],i)==ADM(mg,i) ->
                 a=0; k=0; do :: k<M -> if :: BIT(vis,k) && BIT(MEM(s),k) && OF(rec[k],s) && ADM(rec[k],i)==ADM(mg,i) -> a++ :: else fi; k++ :: else -> break od; k=0;
                 if :: a>=NEED(s) || !MAJORITY -> bel[p]=bel[p]|(1<<i)
                    :: ok && a==2 -> bel[p]=bel[p]|(1<<i); c_code { REACH(10, "half confirms an admission") }
                    :: else fi; a=0
              :: else fi;
           i++ :: else -> break od; i=0
     :: else fi;
  if :: WITNESS && NEW(p) && CONF==9 && s==1 && (bel[p]&3)==0 -> bel[p]=bel[p]&~8 :: else fi }

/* Whose votes p counts. */
#define COUNTS(p,m) (m<M && BIT(bel[p],m) && rec[(m)%M]!=NONE && (!SETENDS || SETOF(rec[(m)%M])==pset[p]))
#define VOTERS(p) (COUNTS(p,0)|(COUNTS(p,1)<<1)|(COUNTS(p,2)<<2)|(COUNTS(p,3)<<3)|(COUNTS(p,4)<<4))
#define HAS(m,c) (m<M && val[(m)%M]==(c)+1)
#define HOLD(c) (HAS(0,c)|(HAS(1,c)<<1)|(HAS(2,c)<<2)|(HAS(3,c)<<3)|(HAS(4,c)<<4))

inline halfdecides(p,vis) {
  if :: PAIR && NEW(p) && !conflict && !SETTLED(mg) && SECONDSTEP(s) && (PAIR==2 -> HAVE(s,vis)==2 : IN(0,s,vis) && IN(1,s,vis)) ->
        mg=mg|(1<<27); c_code { REACH(11, "a replacement decided by two") }
     :: else fi;
  if :: DECIDED && !conflict && !SETTLED(mg) && CANNOTLOSE(s,vis) -> mg=mg|(1<<27); c_code { REACH(6, "a removal decided by half") } :: else fi }

/* membership/seal.go. */
inline orderandseal(p,vis,t) {
  toseal[p]=0;
  if :: SEAL && NEW(p) && known && !conflict && !SETTLED(mg) && PRE(s)!=7 && MEM(PRE(s))==15 && LEAVES(s)!=0 ->
        a=STAY(s); head=LOWEST(a); a=LEAVES(s); leaver=LOWEST(a); n=HAVE(s,vis);
        if :: t==s && n==0 ->
              if :: anchor[s]==0 -> anchor[s]=SERIAL(ADM(mg,head)) :: else fi;
              todo[p]=todo[p]&(ORDER -> 1<<head : 31)
           :: else fi;
        a=ADM(rec[leaver],head);
        if :: n>=2 && anchor[s]!=0 && BIT(vis,leaver) && OF(rec[leaver],PRE(s)) && (!ANCHOR || SERIAL(a)-(ID(a)>1)==anchor[s]) -> toseal[p]=s :: else fi
     :: else fi }

/* A look of p at the masters in sight: t is a change that it begins, or 7. */
inline look(p,vis,t,ord,w) {
  readseals(p,vis);
  choose(p,vis);
  if :: t!=7 && known && !conflict && PRE(t)==s -> s=t; won=0 :: else fi;
  won=won || ISDECIDED(s,vis);
  gather(vis);
  if :: DECIDED && (won || (MEMORY && s==mem[p])) -> mg=mg|(1<<27) :: else fi;
  halfdecides(p,vis);
  if :: known && !conflict -> consider(p,vis,ord,w) :: else -> out=31; fresh=0; n=0 fi;
  stand(p,vis);
  lost[p]=n; restored[p]=(s==pset[p] -> restored[p]&n : 0); pset[p]=s; n=0;
  if :: BIT(bel[p],STEPPER) -> step[p]=0 :: else fi;
  if :: known && !conflict && (SETTLED(mg) || !DECIDED) -> mem[p]=s :: else fi;
  todo[p]=0; text[p]=0; mg=mg|(s<<24);
  i=0; do :: i<M ->
     if :: known && !conflict && BIT(vis,i) && BIT(MEM(s),i) && rec[i]!=mg && (OF(rec[i],s) || BEFORE(rec[i],s) || (BIT(fresh,i) && (rec[i]==NONE || OLDER(rec[i],s)))) -> todo[p]=todo[p]|(1<<i) :: else fi;
     i++ :: else -> break od; i=0;
  orderandseal(p,vis,t);
  text[p]=(todo[p]!=0 -> mg : 0);
  mg=0; out=0; fresh=0;
  if :: CNT(VOTERS(p))>=NEED(s) ->
        i=0; do :: i<NS -> assert(!(BIT(force,i) && i!=s && EP(i)>=EP(s))); i++ :: else -> break od; i=0;
        if :: !BIT(force,s) && s>0 -> c_code { REACH(0, "a new set in force") } :: else fi;
        force=force|(1<<s)
     :: else fi;
  s=0; known=0; conflict=0 }

inline clean(p) { if :: todo[p]==0 -> text[p]=0 :: else fi }
inline stale(p,m) { if :: CAS && BIT(todo[p],m) -> todo[p]=todo[p]&~(1<<m); clean(p); c_code { REACH(3, "a record that another proxy has changed") } :: else fi }

inline staleseals(m) { i=0; do :: i<2 -> if :: toseal[i] && BIT(LEAVES(toseal[i]),m) -> toseal[i]=0 :: else fi; i++ :: else -> break od; i=0 }

inline seal(p,m) {
  sealed[m]=toseal[p]; rec[m]=NONE; staleseals(m); stale(1-p,m); c_code { REACH(12, "a seal") } }

inline write(p,m) {
  staleseals(m);
  if :: SETTLED(text[p]) ->
        s=SETOF(text[p]); stored=stored|((1<<s)&~1);
        do :: i<NS -> assert(!(BIT(stored,i) && i!=s && EP(i)==EP(s))); i++ :: else -> break od
     :: else fi;
  if :: rec[m]==NONE || ADM(rec[m],m)!=ADM(text[p],m) -> bel[0]=bel[0]&~(1<<m); bel[1]=bel[1]&~(1<<m) :: else fi;
  if :: SNAPSHOT && m==0 && losses>0 && !OF(rec[m],SETOF(text[p])) -> snapshot=rec[m] :: else fi;
  rec[m]=text[p]; todo[p]=todo[p]&~(1<<m); clean(p); stale(1-p,m) }

inline crash(m) {
  losses--; rec[m]=(m==0 -> snapshot : NONE); snapshot=NONE; val[m]=0; life=life|(1<<m); sealed[m]=0; staleseals(m);
  i=0; do :: i<2 -> bel[i]=bel[i]&~(1<<m); todo[i]=todo[i]&~(1<<m); clean(i); restored[i]=restored[i]&~(1<<m); lost[i]=lost[i]&~(1<<m); i++ :: else -> break od; i=0 }

inline endrounds(b) {
  if :: WAIT && !granted[0] -> got[0]=got[0]&~(b) :: else fi; if :: WAIT && !granted[1] -> got[1]=got[1]&~(b) :: else fi;
  i=0; do :: i<2 -> if :: got[i]==0 -> via[i]=0; oset[i]=0 :: else fi; i++ :: else -> break od; i=0 }

/* From all that p believes to vote, at least N-q+1 in its set. */
inline resync(p,m) {
  k=0; a=0; e=VOTERS(p)&~(1<<m); n=0;
  i=0; do :: i<M ->
     if :: BIT(e,i) -> a=a|val[i] :: else fi;
     if :: rec[i]!=NONE && ID(ADM(rec[i],i))==LEAVING && OF(rec[m],pset[p]) -> n=n|(1<<i) :: else fi;
     i++ :: else -> break od; i=0;
  endrounds((1<<m)|n);
  if :: a!=3 && (val[m]==0 || a==0 || val[m]==a) -> val[m]=val[m]|a; restored[p]=restored[p]|(1<<m) :: else fi;
  a=0; e=0; n=0 }
#define SOURCES(p,m) (CNT(VOTERS(p)&~(1<<(m)))>=CNT(MEM(pset[p]))-NEED(pset[p])+1)

inline vote(p,m,c) {
  val[m]=c+1;
  if :: got[c]==0 -> via[c]=p; oset[c]=pset[p] :: else fi;
  got[c]=got[c]|(1<<m);
  if :: CNT(got[c])>=NEED(oset[c]) -> granted[c]=1; got[c]=0; via[c]=0; if :: oset[c]>0 -> c_code { REACH(4, "a grant in a new set") } :: else fi; oset[c]=0;
        assert(!(granted[0] && granted[1])) :: else fi }

inline startanew(p) { starts--; toseal[p]=0; pset[p]=0; bel[p]=0; todo[p]=0; text[p]=0; lost[p]=0; restored[p]=0; step[p]=0; mem[p]=0;
  if :: !granted[0] && via[0]==p -> got[0]=0; oset[0]=0; via[0]=0 :: else fi; if :: !granted[1] && via[1]==p -> got[1]=0; oset[1]=0; via[1]=0 :: else fi }

/* The refill before a master (W) leaves: proxy 0 orders that, then resynchronises the first q others one after the other. */
#if CONF==4 || CONF==7
#define W 4
#define ODD REFILL
#define WROTE(m) (rec[m]!=NONE && ID(ADM(rec[m],m))==LEAVING)
#else
#define W 0
#define ODD 0
#define WROTE(m) 0
#endif
#define DONE (2*NEED(0)+2)
#define TARGET (co/2-1)

inline refill(vis) {
  if :: co==0 && pset[0]==0 && (bel[0]&STAY(1))==STAY(1) ->
        if :: LEAVEFIRST -> look(0,vis,7,1,W); co=1 :: else -> co=2 fi; printf("ACT proxy 0 orders that %d leaves, sees %d\n",W,vis)
     :: co==1 && todo[0]==0 && (!LEAVEOWN || WROTE(W)) -> co=2; printf("ACT proxy 0 has ordered that %d leaves\n",W)
     :: co>=2 && co<DONE && co%2==0 && BIT(vis,TARGET) && pset[0]==0 -> mm=TARGET; look(0,vis,7,2,mm); co++; printf("ACT proxy 0 orders a refill of %d, sees %d\n",mm,vis)
     :: co>1 && co%2==1 && co<99 && todo[0]==0 && BIT(bel[0],(co-3)/2) -> co++; printf("ACT the refill is done, %d\n",co)
     :: else -> skip fi }

/* Of masters with records of one set all are looked at, or none; with VIEWS, of those with equal records.  Fewer would have fewer votes. */
#if VIEWS
#define KIND(x) rec[(x)%M]
#else
#define KIND(x) (rec[(x)%M]>>24&23)
#endif
#define SAME(x,y,vis) (x>=M || y>=M || KIND(x)!=KIND(y) || BIT(vis,x)==BIT(vis,y))
#define WORTH(vis) (CNT(vis)>=SIGHT && SAME(0,1,vis) && SAME(0,2,vis) && SAME(0,3,vis) && SAME(0,4,vis) && SAME(1,2,vis) && SAME(1,3,vis) && SAME(1,4,vis) && SAME(2,3,vis) && SAME(2,4,vis) && SAME(3,4,vis))
#define BEGUN(c) (granted[c] || HOLD(c)!=0 || got[c]!=0)
#define BEGINS(p,t,vis) (BY(t)==p && pset[p]==PRE(t) && (vis&STAY(t))!=0 && (!ALLVOTE || (bel[p]&STAY(t))==STAY(t) || (NEW(p) && SECONDSTEP(t) && mem[p]==1 && IN(0,1,vis) && IN(1,1,vis))) && (!ODD || co==DONE))
#define DENIES(p,c) (granted[c] && CNT(MEM(pset[p]))-CNT(VOTERS(p)&~HOLD(c))<NEED(pset[p]))

inline proxy() { if :: pp=0 :: pp=1 fi }
inline client() { if :: cc=0 :: NT>1 -> cc=1 fi }
inline master() { if :: mm=0 :: mm=1 :: mm=2 :: M>3 -> mm=3 :: M>4 -> mm=4 fi }
inline sight() { if :: vv=0 :: vv=1 fi; if :: vv=vv+2 :: skip fi; if :: vv=vv+4 :: skip fi; if :: M>3 -> vv=vv+8 :: skip fi; if :: M>4 -> vv=vv+16 :: skip fi }
inline done() { seals=0; won=0; head=0; leaver=0; pp=0; mm=0; cc=0; vv=0; i=0; k=0; a=0; s=0; e=0; out=0; fresh=0; n=0; mg=0; r=0; known=0; conflict=0; ok=0 }

active proctype Run() {
  d_step {
    i=0; do :: i<M -> rec[i]=NONE; if :: BIT(MEM(0),i) -> k=0; mg=(DECIDED<<27); do :: k<M -> if :: BIT(MEM(0),k) -> mg=PUT(mg,k,4) :: else fi; k++ :: else -> break od; rec[i]=mg :: else fi; i++ :: else -> break od;
    i=0; k=0; mg=0; bel[0]=MEM(0); bel[1]=MEM(0); force=1 }
  do
  :: atomic { proxy(); sight(); d_step {
       if :: vv!=0 && WORTH(vv) && !(LATE && pp==1) -> if :: pp==0 && todo[0]!=0 && co%2==1 -> co=99 :: else fi;
             look(pp,vv,7,0,0); printf("ACT proxy %d sees %d: set %d, votes %d, lost %d, writes to %d\n",pp,vv,pset[pp],bel[pp],lost[pp],todo[pp])
          :: else fi; done() } }
  :: atomic { if :: mm=1 :: NS>2 -> mm=2 :: NS>3 -> mm=3 fi; pp=BY(mm); if :: pset[pp]==PRE(mm) -> sight() :: else fi; d_step {
       if :: vv!=0 && WORTH(vv) && BEGINS(pp,mm,vv) -> look(pp,vv,mm,0,0); printf("ACT proxy %d begins set %d, sees %d, writes to %d\n",pp,mm,vv,todo[pp])
          :: else fi; done() } }
  :: atomic { ODD -> if :: vv=31 :: vv=31-(1<<W) fi; d_step { refill(vv); done() } }
#if CONF==4
  :: atomic { RESUME && NEW(0) && co>1 && co<99 && co%2==1 && todo[0]==0 -> d_step {
       vv=31-8; mm=(co-3)/2; look(0,vv,7,3,mm); printf("ACT proxy 0 misses master 3, and tries to give up the refill of %d\n",mm); done() } }
#endif
  :: atomic { toseal[0]!=0 || toseal[1]!=0 -> proxy(); master(); d_step {
       if :: toseal[pp] && BIT(LEAVES(toseal[pp]),mm) -> seal(pp,mm); printf("ACT proxy %d seals master %d\n",pp,mm)
          :: else fi; done() } }
  :: atomic { todo[0]!=0 || todo[1]!=0 -> proxy(); master(); d_step {
       if :: BIT(todo[pp],mm) -> write(pp,mm); printf("ACT proxy %d writes to master %d: set %d, record %x\n",pp,mm,SETOF(rec[mm]),rec[mm])
          :: else fi; done() } }
  :: atomic { NT>0 -> proxy(); master(); client(); d_step {
       if :: COUNTS(pp,mm) && val[mm]==0 && !granted[cc] && (got[cc]==0 || (via[cc]==pp && (oset[cc]==pset[pp] || !ROUNDSEATS))) && (cc==0 || BEGUN(0)) -> vote(pp,mm,cc); printf("ACT %c via proxy %d on master %d: votes %d, granted %d\n",'A'+cc,pp,mm,got[cc],granted[cc])
          :: else fi; done() } }
  :: atomic { lost[0]!=0 || lost[1]!=0 -> proxy(); master(); d_step {
       if :: BIT(lost[pp],mm) && !BIT(restored[pp],mm) && SOURCES(pp,mm) -> resync(pp,mm); printf("ACT proxy %d resynchronises master %d, which holds %d: %d\n",pp,mm,val[mm],BIT(restored[pp],mm))
          :: HORIZON && BIT(lost[pp],mm) && !BIT(restored[pp],mm) && !SOURCES(pp,mm) -> restored[pp]=restored[pp]|(1<<mm); printf("ACT proxy %d: horizon of master %d has passed\n",pp,mm)
          :: else fi; done() } }
  :: atomic { NOISE && NT>0 -> master(); client(); d_step {
       if :: val[mm]==0 && BEGUN(cc) -> val[mm]=cc+1; printf("ACT late SET of %c on master %d\n",'A'+cc,mm)
          :: val[mm]==cc+1 && !granted[cc] && got[cc]==0 -> val[mm]=0; printf("ACT undo of %c on master %d\n",'A'+cc,mm)
          :: else fi; done() } }
  :: d_step { NOISE && got[0]!=0 -> got[0]=0; via[0]=0; oset[0]=0; printf("ACT the round of A ends\n") }
  :: d_step { NOISE && got[1]!=0 -> got[1]=0; via[1]=0; oset[1]=0; printf("ACT the round of B ends\n") }
  :: atomic { losses>0 -> master(); d_step {
       if :: BIT(VICTIMS,mm) && (rec[mm]!=NONE || val[mm]!=0 || sealed[mm]) -> crash(mm); printf("ACT master %d restarts empty\n",mm)
          :: else fi; done() } }
  :: d_step { steps>0 && rec[STEPPER]!=NONE -> steps--; val[STEPPER]=0; stepser=SERIAL(ADM(rec[STEPPER],STEPPER)); step[0]=step[0]|(1<<STEPPER); step[1]=step[1]|(1<<STEPPER); bel[0]=bel[0]&~(1<<STEPPER); bel[1]=bel[1]&~(1<<STEPPER); printf("ACT the clock of master %d steps\n",STEPPER) }
  :: atomic { starts>0 -> proxy(); d_step { if :: step[pp]==0 -> startanew(pp) :: else fi; printf("ACT proxy %d starts anew\n",pp); done() } }
  :: atomic { !HORIZON && NT>0 && (granted[0] || granted[1]) -> proxy(); client(); d_step {
       if :: DENIES(pp,cc) -> printf("ACT proxy %d tells %c that the lock is not his\n",pp,'A'+cc); assert(0)
          :: else fi; done() } }
  od
}
