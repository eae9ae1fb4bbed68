/* A rolling restart adds a pattern to --lock-keys (proxy/internal/migrate/moving/added_patterns.go). Safety only.
 *
 * Three proxies serve one key that only the new pattern matches. An old proxy grants it on the data backend, a pending
 * one refuses it, and an active one grants it on the masters.
 *
 * Asserted: the key is never held on both sides.
 *
 *  - Proxies stop and start in any order, with or without the pattern, but one always runs.
 *  - One running proxy at a time can be missing from the backend's CLIENT LIST, or from the masters' channel.
 *  - A start is one step, during which the backend lists every proxy. START=1 drops the second assumption.
 */
#ifndef START
#define START 0        /* 1: a proxy can start while another is missing from CLIENT LIST */
#endif

/* The rules. Each may be switched off, with -DRULE=0. */
#ifndef INHERIT
#define INHERIT 1      /* a proxy that starts beside a pending one is pending too */
#endif
#ifndef KEEP
#define KEEP 1         /* an old proxy does not start beside pending ones alone */
#endif
#ifndef ROSTER
#define ROSTER 1       /* the backend lists no old proxy */
#endif
#ifndef INQUIRY
#define INQUIRY 1      /* no old proxy answers through the masters */
#endif
#ifndef SCAN
#define SCAN 1         /* the backend does not have the key */
#endif

#define STOPPED 0
#define OLD     1
#define PENDING 2
#define CHECKED 3
#define ACTIVE  4
#define NOBODY  3

byte st[3] = OLD;
byte unlisted = NOBODY, unheard = NOBODY;
bit onBackend, onMasters;

c_decl {
  extern int printf(const char *, ...);
  static int seen_[8];
  #define REACH(k, what) if (!seen_[k]) { seen_[k] = 1; printf("reached: %s\n", what); }
}

#define ANY(is)          (is(0) || is(1) || is(2))
#define LISTED_OLD(p)    (st[p]==OLD && unlisted!=p)
#define LISTED_ADDING(p) (st[p]>=PENDING && st[p]<ACTIVE && unlisted!=p)
#define LISTED_ACTIVE(p) (st[p]==ACTIVE && unlisted!=p)
#define ANSWERS_OLD(p)   (st[p]==OLD && unheard!=p)
#define IS_OLD(p)        (st[p]==OLD)
#define IS_ACTIVE(p)     (st[p]==ACTIVE)
#define RUNNING          ((st[0]!=STOPPED) + (st[1]!=STOPPED) + (st[2]!=STOPPED))
#define NO_OLD           (!(ROSTER && ANY(LISTED_OLD)) && !(INQUIRY && ANY(ANSWERS_OLD)))
#define MAY_START(p)     (st[p]==STOPPED && (START || unlisted==NOBODY))
#define NO_FAULT         (unlisted==NOBODY && unheard==NOBODY)

#define ACTIONS(p) \
  :: d_step { st[p]!=STOPPED && RUNNING>1 -> st[p]=STOPPED; \
       unlisted=(unlisted==p -> NOBODY : unlisted); unheard=(unheard==p -> NOBODY : unheard); printf("ACT %d stops\n",p) } \
  :: d_step { MAY_START(p) && (ANY(LISTED_OLD) || !ANY(LISTED_ACTIVE) && !(KEEP && ANY(LISTED_ADDING))) -> \
       if :: ANY(LISTED_ADDING) -> c_code { REACH(0, "an old proxy starts beside a pending one") } :: else -> skip fi; \
       st[p]=OLD; printf("ACT %d starts without the pattern\n",p) } \
  :: d_step { MAY_START(p) -> \
       st[p]=(!ANY(LISTED_ACTIVE) && (ANY(LISTED_OLD) || INHERIT && ANY(LISTED_ADDING)) -> PENDING : ACTIVE); \
       printf("ACT %d starts with the pattern, pending: %d\n",p,st[p]==PENDING) } \
  :: d_step { st[p]==PENDING && NO_OLD -> st[p]=CHECKED; printf("ACT %d finds no old proxy\n",p) } \
  :: d_step { st[p]==CHECKED -> st[p]=(SCAN && onBackend -> PENDING : ACTIVE); printf("ACT %d scans the backend, active: %d\n",p,st[p]==ACTIVE) } \
  :: d_step { st[p]!=STOPPED && NO_FAULT -> unlisted=p; printf("ACT %d is missing from CLIENT LIST\n",p) } \
  :: d_step { st[p]!=STOPPED && NO_FAULT -> unheard=p; printf("ACT %d is missing from the channel\n",p) }

active proctype rollout() {
  do
  ACTIONS(0)
  ACTIONS(1)
  ACTIONS(2)
  :: d_step { !NO_FAULT -> unlisted=NOBODY; unheard=NOBODY; printf("ACT the fault ends\n") }
  :: d_step { ANY(IS_OLD) && !onBackend -> onBackend=1; printf("ACT a grant on the backend\n") }; assert(!onMasters)
  :: d_step { ANY(IS_ACTIVE) && !onMasters -> onMasters=1; c_code { REACH(1, "a grant on the masters") }; printf("ACT a grant on the masters\n") };
     assert(!onBackend)
  :: d_step { onBackend -> onBackend=0; printf("ACT the lock on the backend ends\n") }
  :: d_step { onMasters -> onMasters=0; printf("ACT the lock on the masters ends\n") }
  od
}
