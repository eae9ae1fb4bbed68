/* Waiting in line for one lock (package redlock/queue; proxy/internal/exec/waiter.go).  The lock itself is one value: that only one has it is up to the other models.
 *
 * Two proxies, and waiters that come one after the other, each at either proxy, and go when they have had the lock or are out of patience.
 *
 * Asserted: nobody waits for longer than MOST ticks while the lock is free; and without faults nobody gets it before somebody who
 * came a tick earlier.
 *
 *  - A tick is half a Period.  The proxies take turns in telling who waits, so each does once in a Period.
 *  - Rounds and messages take less than a tick.  How long a lock is kept is open.
 *  - What a proxy sends to the masters keeps its order, and so do messages between proxies; with LOSS any of those may be lost.
 *  - With DEATH a proxy dies.  What its clients hold ends by itself, at any time.
 */
#ifndef LOSS
#define LOSS 0         /* messages that are lost, at most */
#endif
#ifndef DEATH
#define DEATH 0
#endif

/* The rules, as rules.Off has them.  Each may be switched off, with -DRULE=0. */
#ifndef ELSEWHERE
#define ELSEWHERE 1    /* those go first that have waited longer at the other proxy */
#endif
#ifndef SILENCE
#define SILENCE 1      /* who is not heard of any more is forgotten */
#endif
#ifndef AGAIN
#define AGAIN 1        /* who is denied asks again if the lock was released meanwhile */
#endif
#ifndef UNHEARD
#define UNHEARD 1      /* … and soon if the other proxy may not know that somebody waits */
#endif
#ifndef UNSURE
#define UNSURE 1       /* … or if the lock was free a moment ago */
#endif

#define W 3            /* waiters, by when they come */
#define SOON 1         /* Period/3 */
#define LONG 6         /* Silence */
#define MOST (LOSS+DEATH -> (LOSS+DEATH)*(LONG+2) : 4)   /* each fault costs Silence and a Period */

/* Where a waiter is.  From ASKS to RELEASED something is on its way. */
#define ABSENT 0
#define WAITS 1
#define ASKS 2
#define GRANTED 3
#define DENIED 4
#define UNDONE 5       /* it has gone, and what it was granted is to be removed */
#define RELEASES 6
#define RELEASED 7
#define HOLDS 8
#define LAPSES 9       /* its proxy is dead */
#define GONE 10
byte st[W+1]; bit at[W+1];
bit later[W+1];                   /* a tick later than who came before */
byte blocked[W+1];                /* ticks for which the lock was free while it waited */
bit ticked; bit turn; byte dead=2; byte come=1; byte lost;
byte f; bit b; byte word;

/* The line of each proxy: see the type of this name.  Of the other proxy's first, and of times, what is left. */
byte other[2]; byte heard[2]; byte asks[2]; byte next[2]; byte told[2]; bit again[2]; bit unsure[2];

chan to[2] = [6] of { byte };     /* words: the first, and … */
#define FREE 16
#define TAKEN 32

#define HELD(i) (st[i]==GRANTED || st[i]==UNDONE || st[i]==RELEASES || st[i]==HOLDS || st[i]==LAPSES)
#define INLINE(i) (st[i]>=WAITS && st[i]<=DENIED)
#define IN(p,i) (INLINE(i) && at[i]==(p))
#define FIRST(p) (IN(p,1) -> 1 : (IN(p,2) -> 2 : (IN(p,3) -> 3 : 0)))
#define ISFIRST(p) (FIRST(p) && !(ELSEWHERE && other[p] && other[p]<FIRST(p)))
#define AFTERWARDS(p) ((!told[p] && UNHEARD) || (unsure[p] && UNSURE) -> SOON : LONG)
#define ANY(what) (what(1) || what(2) || what(3))
#define MOVES(i) (st[i]>=ASKS && st[i]<=RELEASED)
#define BEHIND(i,j) (at[i]==at[j] && (st[j]==UNDONE || st[j]==RELEASES))   /* what was sent before i asked */
#define OVERTAKES(i) (((i)==2 && INLINE(1) && later[2]) || ((i)==3 && ((INLINE(2) && later[3]) || (INLINE(1) && (later[2] || later[3])))))

c_decl {
  extern int printf(const char *, ...);
  static int seen_[16];
  #define REACH(k, what) if (!seen_[k]) { seen_[k] = 1; printf("reached: %s\n", what); }
}

inline tell(p,more) {
  if :: !told[p] -> unsure[p]=1 :: else fi;
  told[p]=FIRST(p);
  if :: dead==2 -> to[1-p]!(told[p]+more) :: else fi }
inline proceed(p) {
  f=FIRST(p);
  if :: !asks[p] && ISFIRST(p) && !next[p] -> asks[p]=f; again[p]=0; st[f]=ASKS :: else fi;
  if :: f==told[p] || (!told[p] && f==asks[p]) -> skip
     :: else -> if :: !told[p] || !f || other[p] -> tell(p,0) :: else fi fi;
  if :: !f && !other[p] -> next[p]=0; unsure[p]=0; again[p]=0 :: else fi; f=0 }
inline enter(i) {
  if :: asks[at[i]]==i -> asks[at[i]]=0; next[at[i]]=AFTERWARDS(at[i]);
     if :: again[at[i]] && AGAIN -> next[at[i]]=0; c_code { REACH(1, "somebody who asks once more") } :: else fi
     :: else fi;
  st[i]=WAITS; proceed(at[i]) }
inline leave(i,goes) {   /* to HOLDS, UNDONE or GONE */
  st[i]=goes;
  if :: asks[at[i]]==i -> asks[at[i]]=0 :: else fi;
  if :: goes==HOLDS -> next[at[i]]=LONG; if :: told[at[i]] || other[at[i]] -> tell(at[i],TAKEN) :: else fi :: else fi;
  proceed(at[i]) }
inline releasing(p) { if :: ISFIRST(p) -> next[p]=0; proceed(p); c_code { REACH(3, "a lock that is handed on") } :: else fi }
inline released(p) {
  if :: asks[p] -> again[p]=1
     :: !asks[p] && ISFIRST(p) -> next[p]=0; unsure[p]=1; proceed(p)
     :: else -> if :: other[p] -> tell(p,FREE) :: else fi fi }
inline hear(p) {
  if :: word%16 || FIRST(p) || other[p] ->
     b=ISFIRST(p); other[p]=word%16; heard[p]=0;
     if :: word>=TAKEN -> next[p]=AFTERWARDS(p)
        :: word/16==1 && asks[p] -> again[p]=1
        :: else -> if :: ISFIRST(p) && (word/16==1 || !b) -> next[p]=0; unsure[p]=1 :: else fi fi;
     proceed(p)
     :: else fi; b=0; word=0 }
inline tick(p) {
  b=ISFIRST(p);
  if :: other[p] && heard[p]>=LONG && SILENCE -> other[p]=0; heard[p]=0; c_code { REACH(2, "somebody who is forgotten") } :: else fi;
  if :: !b && ISFIRST(p) -> next[p]=0 :: else fi; b=0;
  if :: told[p] -> tell(p,0) :: else fi;
  proceed(p) }
inline counts(i) { blocked[i]=(ANY(HELD) || !INLINE(i) -> 0 : blocked[i]+1); assert(blocked[i]<=MOST) }
inline pass(p) { next[p]=(next[p] -> next[p]-1 : 0); unsure[p]=0; heard[p]=(other[p] && heard[p]<LONG -> heard[p]+1 : heard[p]) }
inline die(p) {
  dead=p; f=1;
  do :: f<=W -> if :: st[f] && at[f]==p -> st[f]=(HELD(f) -> LAPSES : GONE) :: else fi; f++ :: else -> break od; f=0;
  other[p]=0; heard[p]=0; asks[p]=0; next[p]=0; told[p]=0; again[p]=0; unsure[p]=0;
  do :: to[p]?word :: empty(to[p]) -> break od; word=0 }

#define A_COME(i,p)  :: d_step { come==i && dead!=p -> come++; at[i]=p; later[i]=ticked; ticked=0; enter(i); printf("ACT %d comes to proxy %d\n",i,p) }
#define A_ASK(i)     :: d_step { st[i]==ASKS && !BEHIND(i,1) && !BEHIND(i,2) && !BEHIND(i,3) -> \
    if :: ANY(HELD) -> st[i]=DENIED \
       :: else -> assert(LOSS || DEATH || !OVERTAKES(i)); st[i]=GRANTED; c_code { REACH(0, "a grant") } fi; printf("ACT %d asks, and is granted the lock: %d\n",i,st[i]==GRANTED) }
#define A_ANSWER(i)  :: d_step { st[i]==GRANTED -> leave(i,HOLDS); printf("ACT %d has the lock\n",i) } \
                     :: d_step { st[i]==DENIED -> enter(i); printf("ACT %d is denied\n",i) }
#define A_LEAVE(i)   :: d_step { st[i]==WAITS || st[i]==DENIED -> leave(i,GONE); printf("ACT %d leaves\n",i) } \
                     :: d_step { st[i]==GRANTED -> leave(i,UNDONE); printf("ACT %d leaves, who was granted the lock\n",i) }
#define A_RELEASE(i) :: d_step { st[i]==HOLDS -> st[i]=RELEASES; releasing(at[i]); printf("ACT %d releases\n",i) } \
                     :: d_step { st[i]==RELEASES -> st[i]=RELEASED; printf("ACT masters release the lock of %d\n",i) } \
                     :: d_step { st[i]==RELEASED -> st[i]=GONE; released(at[i]); printf("ACT %d has released\n",i) } \
                     :: d_step { st[i]==UNDONE || st[i]==LAPSES -> st[i]=GONE; printf("ACT the lock of %d ends\n",i) }
#define A_HEAR(p)    :: d_step { to[p]?word -> hear(p); printf("ACT proxy %d hears of %d\n",p,other[p]) }
#define A_LOSE(p)    :: d_step { lost<LOSS && nempty(to[p]) -> to[p]?word; word=0; lost++; printf("ACT a message to proxy %d is lost\n",p) }
#define A_DIE(p)     :: d_step { DEATH && dead==2 -> die(p); printf("ACT proxy %d dies\n",p) }
#define A_TICK(p)    :: d_step { turn==p && !ANY(MOVES) && empty(to[0]) && empty(to[1]) && ANY(INLINE) -> \
    turn=1-p; ticked=1; counts(1); counts(2); counts(3); pass(0); pass(1); \
    if :: dead!=p -> tick(p) :: else fi; printf("ACT tick of proxy %d: %d %d %d\n",p,blocked[1],blocked[2],blocked[3]) }

#define PER_I(i) A_COME(i,0) A_COME(i,1) A_ASK(i) A_ANSWER(i) A_LEAVE(i) A_RELEASE(i)
#define PER_P(p) A_HEAR(p) A_LOSE(p) A_DIE(p) A_TICK(p)

active proctype Run() {
  do
  PER_I(1) PER_I(2) PER_I(3)
  PER_P(0) PER_P(1)
  od
}
