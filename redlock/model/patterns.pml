/* A rolling restart adds a pattern to --lock-keys (proxy/internal/migrate/moving/added_patterns.go). Safety only.
 *
 * Three proxies serve one key that only the new pattern matches. An old proxy grants it on the data backend, a pending
 * one refuses it, and an active one grants it on the masters.
 *
 * Asserted: the key is never held on both sides.
 *
 *  - Proxies stop and start in any order, with or without the pattern, but one always runs. A start is one step.
 *  - There is one fault: for a while, a proxy is missing from the backend's CLIENT LIST, the masters' channel, or both.
 *  - A stop includes the farewell, or the operator's confirmation.
 *  - UNSEEN and REMOVAL are off by default. Each allows a history in which the key gets two holders (docs/limits.md).
 */
#ifndef UNSEEN
#define UNSEEN 0       /* 1: a proxy can start with the pattern while another is missing from both, and no visible one awaits that one */
#endif
#ifndef REMOVAL
#define REMOVAL 0      /* 1: a proxy can start without the pattern while another is missing from CLIENT LIST */
#endif

/* The rules. Each may be switched off, with -DRULE=0. */
#ifndef ASK
#define ASK 1          /* a proxy to which the backend lists no other asks through the masters when it starts */
#endif
#ifndef INHERIT
#define INHERIT 1      /* a proxy that starts beside a pending one is pending too */
#endif
#ifndef COPY
#define COPY 1         /* it also awaits the proxies that the pending one awaits */
#endif
#ifndef KEEP
#define KEEP 1         /* an old proxy does not start beside pending ones alone */
#endif
#ifndef ROSTER
#define ROSTER 1       /* the backend lists no old proxy */
#endif
#ifndef FAREWELL
#define FAREWELL 1     /* each old proxy that was heard has stopped */
#endif
#ifndef SCAN
#define SCAN 1         /* the backend does not have the key */
#endif

#define STOPPED 0
#define OLD     1
#define PENDING 2
#define CHECKED 3
#define ACTIVE  4

byte st[3] = OLD;
byte awaited[3];        /* sets of proxies, like the next two */
byte unlisted, unheard;
bit faulted, onBackend, onMasters;

c_decl {
  extern int printf(const char *, ...);
  static int seen_[8];
  #define REACH(k, what) if (!seen_[k]) { seen_[k] = 1; printf("reached: %s\n", what); }
}

#define SET(from, to) ((st[0]>=from && st[0]<=to) | (st[1]>=from && st[1]<=to)<<1 | (st[2]>=from && st[2]<=to)<<2)
#define OLDS          SET(OLD, OLD)
#define ADDING        SET(PENDING, CHECKED)
#define ACTIVES       SET(ACTIVE, ACTIVE)
#define RUNNING       SET(OLD, ACTIVE)
#define LISTED(set)   ((set) & ~unlisted)
#define HEARD(set)    ((set) & ~unheard)
#define AWAITS(q)     (HEARD(ADDING & 1<<q) -> awaited[q] : 0)
#define INHERITED     (AWAITS(0) | AWAITS(1) | AWAITS(2))

/* The proxy refuses to start if a listed proxy's patterns are missing from the answers. */
#define ANSWERED(set) (!LISTED(set) || HEARD(set))
#define SEEN          (LISTED(RUNNING) || ASK -> HEARD(RUNNING) : 0)
#define HAS_TWIN      (LISTED(RUNNING) -> LISTED(ACTIVES) : SEEN & ACTIVES)
#define MUST_WAIT     (!HAS_TWIN && (SEEN & (OLDS | (INHERIT -> ADDING : 0))))
#define ALL_KNOWN     (UNSEEN || !(unlisted & unheard & ~ACTIVES & ~INHERITED))
#define TELL(p,q)     awaited[q] = awaited[q] | (HEARD(ADDING & 1<<q) -> 1<<p : 0)

#define ACTIONS(p) \
  :: d_step { st[p]!=STOPPED && RUNNING!=1<<p -> st[p]=STOPPED; awaited[p]=0; unlisted=unlisted & ~(1<<p); unheard=unheard & ~(1<<p); \
       awaited[0]=awaited[0] & ~(1<<p); awaited[1]=awaited[1] & ~(1<<p); awaited[2]=awaited[2] & ~(1<<p); printf("ACT %d stops\n",p) } \
  :: d_step { st[p]==STOPPED && (REMOVAL || !unlisted) && (LISTED(OLDS) || !LISTED(ACTIVES) && !(KEEP && LISTED(ADDING))) -> \
       if :: ADDING -> c_code { REACH(0, "an old proxy starts beside a pending one") } :: else -> skip fi; \
       TELL(p,0); TELL(p,1); TELL(p,2); st[p]=OLD; printf("ACT %d starts without the pattern\n",p) } \
  :: d_step { st[p]==STOPPED && ALL_KNOWN && (LISTED(ACTIVES) || ANSWERED(OLDS) && ANSWERED(ADDING)) -> \
       if :: MUST_WAIT -> awaited[p]=HEARD(OLDS) | (COPY -> INHERITED : 0); st[p]=PENDING :: else -> st[p]=ACTIVE fi; \
       printf("ACT %d starts with the pattern, pending: %d\n",p,st[p]==PENDING) } \
  :: d_step { st[p]==PENDING && !HEARD(OLDS) && !(ROSTER && LISTED(OLDS)) && !(FAREWELL && awaited[p]) -> \
       st[p]=CHECKED; printf("ACT %d finds no old proxy\n",p) } \
  :: d_step { st[p]==CHECKED -> st[p]=(SCAN && onBackend -> PENDING : ACTIVE); printf("ACT %d scans the backend, active: %d\n",p,st[p]==ACTIVE) } \
  :: d_step { st[p]!=STOPPED && !faulted -> faulted=1; unlisted=1<<p; printf("ACT %d is missing from CLIENT LIST\n",p) } \
  :: d_step { st[p]!=STOPPED && !faulted -> faulted=1; unheard=1<<p; printf("ACT %d is missing from the channel\n",p) } \
  :: d_step { st[p]!=STOPPED && !faulted -> faulted=1; unlisted=1<<p; unheard=1<<p; printf("ACT %d is missing from both\n",p) }

active proctype rollout() {
  do
  ACTIONS(0)
  ACTIONS(1)
  ACTIONS(2)
  :: d_step { unlisted || unheard -> unlisted=0; unheard=0; printf("ACT the fault ends\n") }
  :: d_step { OLDS && !onBackend -> onBackend=1; printf("ACT a grant on the backend\n") }; assert(!onMasters)
  :: d_step { ACTIVES && !onMasters -> onMasters=1; c_code { REACH(1, "a grant on the masters") }; printf("ACT a grant on the masters\n") };
     assert(!onBackend)
  :: d_step { onBackend -> onBackend=0; printf("ACT the lock on the backend ends\n") }
  :: d_step { onMasters -> onMasters=0; printf("ACT the lock on the masters ends\n") }
  od
}
