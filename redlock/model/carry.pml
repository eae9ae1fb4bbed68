/* Carrying one key between the data backend and the masters (proxy/internal/migrate/carry).  Safety only.
 *
 * Two proxies run commands that read, set or delete the key.  Each may die after any step, or take its next step as late as it likes.
 * The migration turns back twice.  A phase ends here when its last lease does; moving.pml covers the pause between phases.
 *
 * Asserted: every command finds what the previous one left, and no attempt fails because the sides differ.
 *
 *  - The key may vanish from the source: it expires, or a DEL of an earlier phase arrives, whose reply is withheld.
 *  - The proxy evaluates a write to the masters, and they accept it later, unless another write has come between.
 *  - A script reads the masters first, and only then computes the name of the key.  Another command may fetch the key in between.
 *  - An attempt spans at most one tick, and a receipt at least two.  The masters accept no write after its attempt.
 */

/* The rules.  Each may be switched off, with -DRULE=0. */
#ifndef RECEIPT
#define RECEIPT 1      /* a receipt of this phase suppresses the write */
#endif
#ifndef RENEW
#define RENEW 1        /* … and is renewed by it */
#endif
#ifndef WRITEBY
#define WRITEBY 1      /* the write needs a lease of its phase, which may be newer than the read */
#endif
#ifndef DELETEBY
#define DELETEBY 1     /* so does the delete */
#endif
#ifndef ATTEMPT
#define ATTEMPT 1      /* both also end with their attempt */
#endif
#ifndef FIRST
#define FIRST 1        /* the command waits for the delete */
#endif
#ifndef MARK
#define MARK 1         /* the read marks the source, and a marked key is carried even if it is absent */
#endif
#ifndef BACK
#define BACK 1         /* after turning back, a mark on the backend counts too */
#endif
#ifndef FETCHED
#define FETCHED 1      /* a script's run that computes the key's name is refused unless the key was fetched */
#endif
#ifndef BEFORE
#define BEFORE 1       /* … before the run began */
#endif

#define DATA 0
#define MASTERS 1
#define T(c) (by[c]%2)
#define S(c) (1-by[c]%2)

#define IDLE 0
#define READS 1
#define WRITES 2
#define SENT 3
#define DELETES 4
#define RUNS 5

byte phase=1, truth=1; bit vanished;
byte key[2], received[2], life[2]; bit mark[2];      /* by side */
byte st[2], by[2], value[2], age[2]; bit outbid[2];  /* by proxy */
bit running, fetched, stale;                         /* the script of proxy 0 */

c_decl {
  extern int printf(const char *, ...);
  static int seen_[8];
  #define REACH(k, what) if (!seen_[k]) { seen_[k] = 1; printf("reached: %s\n", what); }
}

#define END(c) st[c]=IDLE; by[c]=0; value[c]=0; age[c]=0; outbid[c]=0
#define WROTE(at) outbid[0]=(outbid[0] || at==MASTERS && st[0]==SENT); outbid[1]=(outbid[1] || at==MASTERS && st[1]==SENT)
#define TIMELY(c) (!ATTEMPT || age[c]<2)
#define STORE(c) st[c]=DELETES; WROTE(T(c)); mark[T(c)]=0; \
    if :: RECEIPT && received[T(c)]==by[c] -> life[T(c)]=(RENEW -> 3 : life[T(c)]); c_code { REACH(0, "a suppressed write") } \
       :: else -> assert(!value[c] || !key[T(c)] || key[T(c)]==value[c]); \
                  key[T(c)]=(value[c] -> value[c] : key[T(c)]); received[T(c)]=by[c]; life[T(c)]=3 fi; value[c]=0
#define COMMAND(at,v) assert(key[at]==truth || vanished && !key[at]); if :: key[at]!=v -> WROTE(at) :: else fi; key[at]=v; truth=v; vanished=0

#define A_LOOK(c) :: d_step { st[c]==IDLE -> by[c]=phase; \
    st[c]=(key[S(c)] || MARK && life[S(c)] || BACK && T(c)==DATA && mark[DATA] -> READS : RUNS); printf("ACT %d must carry the key: %d\n",c,st[c]==READS) }
#define A_READ(c) :: d_step { st[c]==READS -> value[c]=key[S(c)]; mark[S(c)]=1; life[S(c)]=3; WROTE(S(c)); st[c]=WRITES; \
    if :: !value[c] -> c_code { REACH(1, "an absent key is carried") } :: else fi; printf("ACT %d reads %d\n",c,value[c]) }
#define A_WRITE(c) :: d_step { st[c]==WRITES && TIMELY(c) && (!WRITEBY || by[c]==phase) -> printf("ACT %d writes\n",c); \
    if :: T(c)==MASTERS -> st[c]=SENT :: else -> STORE(c) fi }
#define A_ACCEPT(c) :: d_step { st[c]==SENT && TIMELY(c) && !outbid[c] -> printf("ACT the masters accept the write of %d\n",c); \
    if :: by[c]<phase -> c_code { REACH(2, "a write that is accepted after its phase") } :: else fi; STORE(c) }
#define A_DELETE(c) :: d_step { st[c]==DELETES && TIMELY(c) && (!DELETEBY || by[c]==phase) -> \
    key[S(c)]=0; mark[S(c)]=0; received[S(c)]=0; life[S(c)]=0; WROTE(S(c)); st[c]=RUNS; age[c]=0; printf("ACT %d deletes the source\n",c) }
#define A_RUN(c,v) :: d_step { (st[c]==RUNS || !FIRST && st[c]==DELETES) && by[c]==phase -> printf("ACT %d finds %d and leaves %d\n",c,key[T(c)],v); \
    COMMAND(T(c),v); if :: phase==3 -> c_code { REACH(3, "a command in the last phase") } :: else fi }
#define A_DIE(c) :: d_step { st[c]!=IDLE -> END(c); printf("ACT %d dies or gives up\n",c) }
#define PER(c) A_LOOK(c) A_READ(c) A_WRITE(c) A_ACCEPT(c) A_DELETE(c) A_RUN(c,0) A_RUN(c,1) A_RUN(c,2) A_DIE(c)

#define HAS_KEY (st[0]==RUNS && by[0]==phase)
#define A_SCRIPT :: d_step { !running && phase%2==MASTERS -> running=1; fetched=HAS_KEY; \
    stale=!(key[MASTERS]==truth || vanished && !key[MASTERS]); printf("ACT a script reads %d on the masters\n",key[MASTERS]) } \
  :: d_step { running -> \
    if :: fetched || !FETCHED || !BEFORE && HAS_KEY -> printf("ACT the script uses the key\n"); assert(!stale); c_code { REACH(4, "a script uses the key") } \
       :: else -> printf("ACT the script is refused\n") fi; running=0; fetched=0; stale=0 }

#define AGES(i) age[i]=(st[i]>=WRITES && st[i]<=DELETES && age[i]<2 -> age[i]+1 : age[i]); \
    if :: life[i]>1 -> life[i]-- :: else -> life[i]=0; mark[i]=0; received[i]=0 fi

active proctype Run() {
  key[DATA]=1;
  do
  PER(0) PER(1) A_SCRIPT
  :: d_step { key[1-phase%2] -> key[1-phase%2]=0; vanished=1; printf("ACT the key vanishes from the source\n") }
  :: d_step { AGES(0); AGES(1); printf("ACT time passes\n") }
  :: d_step { phase<3 -> phase++; printf("ACT the migration turns back\n") }
  od
}
