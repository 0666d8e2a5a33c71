/*
 * A valgrind tool that gives the misses of a last-level cache for every way count from a single execution.
 *
 * A way mask leaves the sets unchanged, so a cache of k + 1 ways contains everything that one of k ways does (Mattson
 * et al., 1970). Each set is an LRU stack of lines, and an access at depth d misses with d or fewer ways. The L1
 * caches in front of it are the same as cachegrind's, so that both tools give the same counts.
 *
 *     --counts-fd=N                     the output: one JSON line per process, and per program that it execs
 *     --stacks=SETSxDEPTH[,SETSxDEPTH]  also records stack depths for these geometries, which is slower
 *
 * A runtime delimits handler calls with fsync(CALL_BEGINS) and fsync(CALL_ENDS), which otherwise just fail. Each
 * marker writes a line and resets the counters. The simulated caches stay warm.
 *
 * tool.ts builds the tool, and counts.ts reads its output. It needs Linux on x64 or arm64.
 */
#include "pub_tool_basics.h"
#include "pub_tool_clientstate.h"
#include "pub_tool_libcassert.h"
#include "pub_tool_libcbase.h"
#include "pub_tool_libcfile.h"
#include "pub_tool_libcprint.h"
#include "pub_tool_libcproc.h"
#include "pub_tool_machine.h"
#include "pub_tool_mallocfree.h"
#include "pub_tool_options.h"
#include "pub_tool_tooliface.h"
#include "pub_tool_vki.h"
#include "pub_tool_vkiscnums.h"
#include "pub_tool_xarray.h"

/* Symbols of valgrind's core that its tool headers do not declare. */
extern Int VG_(safe_fd)(Int fd);
extern Int VG_(fcntl)(Int fd, Int command, Addr value);
extern XArray *VG_(args_for_valgrind);

#define FORMAT 1
#define CALL_BEGINS 0x7f5c0001
#define CALL_ENDS 0x7f5c0002
#define LINE_SHIFT 6
#define PAGE_SHIFT 12
#define PAGE_LINES (1 << (PAGE_SHIFT - LINE_SHIFT))
/* No further records are written once the output exceeds this size. */
#define MAX_OUTPUT_BYTES (16 << 20)

/* ---- First-level caches: 32 KiB in 8 ways ---- */

#define L1_SETS 64
#define L1_WAYS 8

static UWord code_cache[L1_SETS * L1_WAYS], data_cache[L1_SETS * L1_WAYS];

/* Returns whether the line is in the set, and moves it to the top. 0 marks an empty way: line 0 is never mapped. */
static Bool hits_slowly(UWord *set, UWord line) {
  UWord above = set[0];
  for (UInt way = 1; way < L1_WAYS; way++) {
    UWord here = set[way];
    set[way] = above;
    if (here == line) {
      set[0] = line;
      return True;
    }
    above = here;
  }
  set[0] = line;
  return False;
}

static inline Bool hits(UWord *cache, UWord line) {
  UWord *set = &cache[(line % L1_SETS) * L1_WAYS];
  return set[0] == line || hits_slowly(set, line);
}

/* ---- Last-level caches: a stack for each set ---- */

#define MAX_GEOMETRIES 4
#define MAX_DEPTH 128

struct geometry {
  UInt sets, depth;
  UWord *lines;           /* `depth` lines per set, most recently used first */
  ULong hits[MAX_DEPTH]; /* the number of hits at each stack depth */
  ULong misses;           /* accesses to lines that were not in their stack */
};

static struct geometry geometries[MAX_GEOMETRIES];
static UInt geometry_count;

/* Moves the line to the top of its stack. Returns its previous depth, or `geometry->depth` if it was absent. */
static UInt depth_of(struct geometry *geometry, UWord line) {
  UWord *stack = geometry->lines + (line % geometry->sets) * geometry->depth;
  UWord above = line;
  for (UInt depth = 0; depth < geometry->depth; depth++) {
    UWord here = stack[depth];
    stack[depth] = above;
    if (here == line) return depth;
    /* An empty slot ends the stack, because all deeper slots are empty too. */
    if (here == 0) break;
    above = here;
  }
  return geometry->depth;
}

/* ---- Reuse distances: the number of other lines used since a line's last use ---- */

/*
 * Uses of cache lines are numbered, and a bitmap marks the last use of each line. A line's reuse distance is the
 * number of set bits after its last use. A Fenwick tree sums the bits by block. When the numbers run out, the last
 * uses are renumbered in order.
 */
#define BLOCK_WORDS 8
#define BLOCK_SHIFT 9 /* a block has 512 uses */
#define FIRST_USES (1u << 20)
/* One bucket for each distance below 16, and then eight per doubling. */
#define BUCKETS (16 + 28 * 8)

struct page {
  UWord number;
  UInt last[PAGE_LINES]; /* for each line, the number of its last use + 1, or 0 if it was never used */
};

static struct page **pages;
static UWord page_places, page_count;
static struct page *last_page;

static ULong *bits;
static UInt *tree;
static UInt **users; /* for each use, a pointer to its line's entry in `last` */
static UInt uses, next_use, line_count;
static UInt lines_before; /* the lines counted before the last fork, exec or marker */

struct distances {
  ULong hits[BUCKETS];
  ULong first;
};
/* Sequential accesses, which hardware prefetches, are counted separately from the others. */
static struct distances streamed, scattered;

static UInt count_bits(ULong word) {
  word -= (word >> 1) & 0x5555555555555555ULL;
  word = (word & 0x3333333333333333ULL) + ((word >> 2) & 0x3333333333333333ULL);
  word = (word + (word >> 4)) & 0x0f0f0f0f0f0f0f0fULL;
  return (UInt)((word * 0x0101010101010101ULL) >> 56);
}

static void add_to_tree(UInt block, Int difference) {
  for (UInt at = block + 1; at <= uses >> BLOCK_SHIFT; at += at & -at) tree[at] += (UInt)difference;
}

/* Counts the set bits below `use`. */
static UInt bits_below(UInt use) {
  UInt sum = 0;
  for (UInt at = use >> BLOCK_SHIFT; at > 0; at -= at & -at) sum += tree[at];
  UInt word = (use >> BLOCK_SHIFT) * BLOCK_WORDS;
  for (; word < use / 64; word++) sum += count_bits(bits[word]);
  return use % 64 == 0 ? sum : sum + count_bits(bits[word] << (64 - use % 64));
}

static UWord place_of(UWord page) {
  UWord at = (page * 0x9e3779b97f4a7c15ULL) >> 20;
  while (pages[at & (page_places - 1)] != NULL && pages[at & (page_places - 1)]->number != page) at++;
  return at & (page_places - 1);
}

static void double_pages(void) {
  struct page **before = pages;
  UWord count = page_places;
  page_places = count == 0 ? 1024 : 2 * count;
  pages = VG_(calloc)("onepass.pages", page_places, sizeof *pages);
  for (UWord i = 0; i < count; i++)
    if (before[i] != NULL) pages[place_of(before[i]->number)] = before[i];
  VG_(free)(before);
}

static struct page *page_of(UWord line) {
  UWord number = line / PAGE_LINES;
  if (last_page != NULL && last_page->number == number) return last_page;
  if (2 * page_count >= page_places) double_pages();
  UWord place = place_of(number);
  if (pages[place] == NULL) {
    pages[place] = VG_(calloc)("onepass.page", 1, sizeof(struct page));
    pages[place]->number = number;
    page_count++;
  }
  return last_page = pages[place];
}

/* Renumbers the last uses consecutively, and doubles the range of numbers until at least half of the range is free. */
static void renumber(void) {
  UInt **before = users;
  UInt kept = 0, count = next_use;
  ULong *old_bits = bits;
  VG_(free)(tree);
  while (uses == 0 || 2 * line_count > uses) uses = uses == 0 ? FIRST_USES : 2 * uses;
  users = VG_(malloc)("onepass.users", uses * sizeof *users);
  bits = VG_(calloc)("onepass.bits", uses / 64, sizeof *bits);
  tree = VG_(calloc)("onepass.tree", (uses >> BLOCK_SHIFT) + 1, sizeof *tree);
  for (UInt use = 0; use < count; use++) {
    if ((old_bits[use / 64] >> (use % 64) & 1) == 0) continue;
    users[kept] = before[use];
    *users[kept] = kept + 1;
    bits[kept / 64] |= 1ULL << (kept % 64);
    add_to_tree(kept >> BLOCK_SHIFT, 1);
    kept++;
  }
  next_use = kept;
  VG_(free)(before);
  VG_(free)(old_bits);
}

#define NEVER 0xffffffffu

/* Records a use of the line and returns its reuse distance, or NEVER for the line's first use. */
static UInt distance_of(UWord line) {
  if (next_use == uses) renumber();
  UInt *last = &page_of(line)->last[line % PAGE_LINES];
  UInt distance = NEVER;
  if (*last == 0) {
    line_count++;
  } else {
    UInt use = *last - 1;
    if (use == next_use - 1) return 0;
    distance = line_count - bits_below(use + 1);
    bits[use / 64] &= ~(1ULL << (use % 64));
    add_to_tree(use >> BLOCK_SHIFT, -1);
  }
  bits[next_use / 64] |= 1ULL << (next_use % 64);
  add_to_tree(next_use >> BLOCK_SHIFT, 1);
  users[next_use] = last;
  *last = ++next_use;
  return distance;
}

static UInt bucket_of(UInt distance) {
  if (distance < 16) return distance;
  UInt doubling = 31 - (UInt)__builtin_clz(distance);
  return 16 + (doubling - 4) * 8 + ((distance >> (doubling - 3)) & 7);
}

/* Whether the line is adjacent to one of the recent misses. */
static Bool is_streamed(UWord line) {
  static UWord heads[16];
  static UInt oldest;
  for (UInt i = 0; i < 16; i++) {
    if (line - heads[i] == 1 || heads[i] - line == 1) {
      heads[i] = line;
      return True;
    }
  }
  heads[oldest++ % 16] = line;
  return False;
}

/* ---- Counting the program's accesses ---- */

static ULong instructions, accesses, code_misses, data_misses;

/*
 * Set at an instruction that valgrind cannot decode. Cleared if the program recovers, for example from a CPU feature
 * probe.
 */
static ULong undecoded;

static inline UInt deeper(UInt a, UInt b) { return a > b ? a : b; }

/*
 * Records an access that missed the L1. An access that spans two lines counts once, with the greater depth and
 * distance.
 */
static void record_l1_miss(UWord line, UWord last) {
  for (UInt i = 0; i < geometry_count; i++) {
    struct geometry *geometry = &geometries[i];
    UInt depth = depth_of(geometry, line);
    if (last != line) depth = deeper(depth, depth_of(geometry, last));
    if (depth < geometry->depth) geometry->hits[depth]++;
    else geometry->misses++;
  }
  UInt distance = distance_of(line);
  if (last != line) distance = deeper(distance, distance_of(last));
  struct distances *distances = is_streamed(line) ? &streamed : &scattered;
  if (distance == NEVER) distances->first++;
  else distances->hits[bucket_of(distance)]++;
}

static void fetch(Addr address, UWord size) {
  UWord line = address >> LINE_SHIFT, last = (address + size - 1) >> LINE_SHIFT;
  Bool hit = hits(code_cache, line);
  if (last != line) hit &= hits(code_cache, last);
  if (hit) return;
  code_misses++;
  record_l1_miss(line, last);
}

static void touch(Addr address, UWord size) {
  UWord line = address >> LINE_SHIFT, last = (address + size - 1) >> LINE_SHIFT;
  accesses++;
  Bool hit = hits(data_cache, line);
  if (last != line) hit &= hits(data_cache, last);
  if (hit) return;
  data_misses++;
  record_l1_miss(line, last);
}

/* ---- Instrumentation: valgrind passes each block of instructions once ---- */

#if defined(VGA_amd64) || defined(VGA_arm64)
#define ENDNESS Iend_LE
#else
#error "only for x64 and arm64"
#endif

struct draft {
  IRSB *block;
  UInt counted;      /* instructions not yet added to the counter */
  IRExpr *read;      /* the address of this instruction's latest access if that was a read, else NULL */
  Int read_size;
};

static void add_instructions(struct draft *draft) {
  if (draft->counted == 0) return;
  IRSB *block = draft->block;
  IRTemp before = newIRTemp(block->tyenv, Ity_I64), after = newIRTemp(block->tyenv, Ity_I64);
  IRExpr *where = mkIRExpr_HWord((HWord)&instructions);
  addStmtToIRSB(block, IRStmt_WrTmp(before, IRExpr_Load(ENDNESS, Ity_I64, where)));
  IRExpr *more = IRExpr_Const(IRConst_U64(draft->counted));
  addStmtToIRSB(block, IRStmt_WrTmp(after, IRExpr_Binop(Iop_Add64, IRExpr_RdTmp(before), more)));
  addStmtToIRSB(block, IRStmt_Store(ENDNESS, where, IRExpr_RdTmp(after)));
  draft->counted = 0;
}

static void add_call(struct draft *draft, const HChar *name, void *function, IRExpr *address, Int size, IRExpr *guard) {
  IRExpr **arguments = mkIRExprVec_2(address, mkIRExpr_HWord((HWord)size));
  IRDirty *call = unsafeIRDirty_0_N(2, name, VG_(fnptr_to_fnentry)(function), arguments);
  if (guard != NULL) call->guard = guard;
  addStmtToIRSB(draft->block, IRStmt_Dirty(call));
}

static void add_touch(struct draft *draft, IRExpr *address, Int size, IRExpr *guard) {
  add_call(draft, "touch", &touch, address, size, guard);
  draft->read = NULL;
}

static void add_read(struct draft *draft, IRExpr *address, Int size) {
  add_touch(draft, address, size, NULL);
  draft->read = address;
  draft->read_size = size;
}

/* A read and a write of the same address by one instruction count as one access. */
static void add_write(struct draft *draft, IRExpr *address, Int size) {
  if (draft->read != NULL && draft->read_size == size && eqIRAtom(draft->read, address)) draft->read = NULL;
  else add_touch(draft, address, size, NULL);
}

static Int size_of(const IRSB *block, const IRExpr *value) { return sizeofIRType(typeOfIRExpr(block->tyenv, value)); }

static void add_accesses(struct draft *draft, const IRStmt *statement) {
  IRSB *block = draft->block;
  switch (statement->tag) {
    case Ist_WrTmp: {
      const IRExpr *value = statement->Ist.WrTmp.data;
      if (value->tag == Iex_Load) add_read(draft, value->Iex.Load.addr, sizeofIRType(value->Iex.Load.ty));
      break;
    }
    case Ist_Store:
      add_write(draft, statement->Ist.Store.addr, size_of(block, statement->Ist.Store.data));
      break;
    case Ist_LoadG: {
      const IRLoadG *load = statement->Ist.LoadG.details;
      IRType type = Ity_INVALID, wide = Ity_INVALID;
      typeOfIRLoadGOp(load->cvt, &wide, &type);
      add_touch(draft, load->addr, sizeofIRType(type), load->guard);
      break;
    }
    case Ist_StoreG: {
      const IRStoreG *store = statement->Ist.StoreG.details;
      add_touch(draft, store->addr, size_of(block, store->data), store->guard);
      break;
    }
    case Ist_CAS: {
      const IRCAS *swap = statement->Ist.CAS.details;
      Int size = size_of(block, swap->dataLo);
      add_touch(draft, swap->addr, swap->dataHi == NULL ? size : 2 * size, NULL);
      break;
    }
    case Ist_LLSC: {
      const IRExpr *stored = statement->Ist.LLSC.storedata;
      if (stored != NULL) add_write(draft, statement->Ist.LLSC.addr, size_of(block, stored));
      else add_read(draft, statement->Ist.LLSC.addr, sizeofIRType(typeOfIRTemp(block->tyenv, statement->Ist.LLSC.result)));
      break;
    }
    case Ist_Dirty: {
      const IRDirty *helper = statement->Ist.Dirty.details;
      /* An access that is longer than a cache line counts as one line. */
      Int size = helper->mSize > 1 << LINE_SHIFT ? 1 << LINE_SHIFT : helper->mSize;
      if (helper->mFx == Ifx_Read || helper->mFx == Ifx_Modify) add_read(draft, helper->mAddr, size);
      if (helper->mFx == Ifx_Write || helper->mFx == Ifx_Modify) add_write(draft, helper->mAddr, size);
      break;
    }
    default:
      break;
  }
}

static IRSB *instrument(VgCallbackClosure *closure, IRSB *given, const VexGuestLayout *layout,
                        const VexGuestExtents *extents, const VexArchInfo *architecture, IRType guest, IRType host) {
  struct draft draft = {.block = deepCopyIRSBExceptStmts(given)};
  /*
   * The cache line fetched last. That line is on top of its set, so further instructions in it need no simulated
   * fetch.
   */
  UWord line = 0;
  Int at = 0;
  tl_assert(guest == host);
  for (; at < given->stmts_used && given->stmts[at]->tag != Ist_IMark; at++) addStmtToIRSB(draft.block, given->stmts[at]);
  for (; at < given->stmts_used; at++) {
    IRStmt *statement = given->stmts[at];
    if (statement->tag == Ist_IMark) {
      Addr address = statement->Ist.IMark.addr;
      Int size = statement->Ist.IMark.len == 0 ? VG_MIN_INSTR_SZB : (Int)statement->Ist.IMark.len;
      UWord first = address >> LINE_SHIFT, last = (address + (UWord)size - 1) >> LINE_SHIFT;
      if (first != line || last != line) add_call(&draft, "fetch", &fetch, mkIRExpr_HWord(address), size, NULL);
      line = last;
      draft.read = NULL;
      draft.counted++;
    } else if (statement->tag == Ist_Exit) {
      /* Update the counter now, because the rest of the block may not execute. */
      add_instructions(&draft);
    } else {
      add_accesses(&draft, statement);
    }
    addStmtToIRSB(draft.block, statement);
  }
  add_instructions(&draft);
  if (given->jumpkind == Ijk_NoDecode)
    addStmtToIRSB(draft.block, IRStmt_Store(ENDNESS, mkIRExpr_HWord((HWord)&undecoded), IRExpr_Const(IRConst_U64(1))));
  return draft.block;
}

/* ---- Output ---- */

static Int counts_fd = -1;
static HChar text[64 << 10];
static UInt length;

static void append(const HChar *format, ...) PRINTF_CHECK(1, 2);
static void append(const HChar *format, ...) {
  va_list values;
  va_start(values, format);
  length += VG_(vsnprintf)(text + length, (Int)(sizeof text - length), format, values);
  va_end(values);
}

/* Appends a JSON array of counts, without its trailing zeros. */
static void append_counts(const HChar *name, const ULong *counts, UInt count) {
  while (count > 0 && counts[count - 1] == 0) count--;
  append("\"%s\":[", name);
  for (UInt i = 0; i < count; i++) append(i == 0 ? "%llu" : ",%llu", counts[i]);
  append("]");
}

static void append_distances(const HChar *name, const struct distances *distances) {
  append(",\"%s\":{", name);
  append_counts("hits", distances->hits, BUCKETS);
  append(",\"first\":%llu}", distances->first);
}

static void append_word(const HChar *word) {
  for (UInt left = 100; left > 0 && *word != 0; left--, word++) {
    Bool is_plain = *word >= ' ' && *word <= '~' && *word != '"' && *word != '\\';
    append("%c", is_plain ? *word : '?');
  }
}

static void reset_counts(void) {
  lines_before = line_count;
  instructions = accesses = code_misses = data_misses = undecoded = 0;
  for (UInt i = 0; i < geometry_count; i++) {
    VG_(memset)(geometries[i].hits, 0, sizeof geometries[i].hits);
    geometries[i].misses = 0;
  }
  VG_(memset)(&streamed, 0, sizeof streamed);
  VG_(memset)(&scattered, 0, sizeof scattered);
}

/* Writes the record with a single write, because other processes share the descriptor. */
static void write_record(const HChar *marker) {
  struct vg_stat found;
  if (instructions == 0 || VG_(fstat)(counts_fd, &found) != 0 || found.size > MAX_OUTPUT_BYTES) return;
  length = 0;
  append("{\"format\":%d,\"pid\":%d,\"command\":\"", FORMAT, VG_(getpid)());
  append_word(VG_(args_the_exename));
  for (Int i = 0; i < VG_(sizeXA)(VG_(args_for_client)) && i < 8; i++) {
    append(" ");
    append_word(*(HChar **)VG_(indexXA)(VG_(args_for_client), i));
  }
  append("\",\"instructions\":%llu,\"accesses\":%llu", instructions, accesses);
  append(",\"codeMisses\":%llu,\"dataMisses\":%llu,\"lines\":%u,\"stacks\":[", code_misses, data_misses, line_count - lines_before);
  for (UInt i = 0; i < geometry_count; i++) {
    const struct geometry *geometry = &geometries[i];
    append("%s{\"sets\":%u,\"depth\":%u,", i == 0 ? "" : ",", geometry->sets, geometry->depth);
    append_counts("hits", geometry->hits, geometry->depth);
    append(",\"misses\":%llu}", geometry->misses);
  }
  append("]");
  append_distances("streamed", &streamed);
  append_distances("scattered", &scattered);
  if (marker != NULL) append(",\"marker\":\"%s\"", marker);
  else if (undecoded) append(",\"undecoded\":true");
  append("}\n");
  VG_(write)(counts_fd, text, (Int)length);
  reset_counts();
}

static void finish(Int status) { write_record(NULL); }

/* A child starts with zero counts, but inherits its parent's cache contents. */
static void begin_child(ThreadId thread) { reset_counts(); }

#define COUNTS_FD "--counts-fd="

/*
 * An exec restarts valgrind. Valgrind's descriptors are close-on-exec and get new numbers each time it starts. Keep
 * the output descriptor open, and pass its current number in the options.
 */
static void before_exec(void) {
  undecoded = 0;
  write_record(NULL);
  VG_(fcntl)(counts_fd, VKI_F_SETFD, 0);
  for (Int i = 0; i < VG_(sizeXA)(VG_(args_for_valgrind)); i++) {
    HChar **argument = VG_(indexXA)(VG_(args_for_valgrind), i);
    if (VG_(strncmp)(*argument, COUNTS_FD, sizeof COUNTS_FD - 1) != 0) continue;
    static HChar renamed[32];
    VG_(snprintf)(renamed, sizeof renamed, COUNTS_FD "%d", counts_fd);
    *argument = renamed;
  }
}

static void before_call(ThreadId thread, UInt number, UWord *arguments, UInt count) {
  if (number == __NR_execve || number == __NR_execveat) before_exec();
  else if (number == __NR_fsync && (UInt)arguments[0] == CALL_BEGINS) write_record("begin");
  else if (number == __NR_fsync && (UInt)arguments[0] == CALL_ENDS) write_record("end");
  else if (number == __NR_exit_group && (UInt)arguments[0] == 0) undecoded = 0;
}

static void after_call(ThreadId thread, UInt number, UWord *arguments, UInt count, SysRes result) {}

/* ---- Options ---- */

static Bool read_geometries(const HChar *value) {
  HChar *rest = (HChar *)value;
  for (geometry_count = 0; geometry_count < MAX_GEOMETRIES; rest++) {
    struct geometry *geometry = &geometries[geometry_count++];
    geometry->sets = (UInt)VG_(strtoull10)(rest, &rest);
    if (geometry->sets == 0 || *rest++ != 'x') return False;
    geometry->depth = (UInt)VG_(strtoull10)(rest, &rest);
    if (geometry->depth == 0 || geometry->depth > MAX_DEPTH) return False;
    if (*rest != ',') return *rest == 0;
  }
  return False;
}

static Bool read_option(const HChar *argument) {
  const HChar *stacks = NULL;
  if VG_INT_CLO (argument, "--counts-fd", counts_fd) return True;
  if VG_STR_CLO (argument, "--stacks", stacks) return read_geometries(stacks);
  return False;
}

static void print_usage(void) {
  VG_(printf)("    --counts-fd=N            descriptor that a line for each process is written to\n"
              "    --stacks=SETSxDEPTH,...  caches whose stacks are counted, too [none]\n");
}

static void print_debug_usage(void) { VG_(printf)("    (none)\n"); }

static void begin(void) {
  if (counts_fd < 0) VG_(fmsg_bad_option)("--counts-fd", "it is needed\n");
  /* Move the descriptor out of the program's reach. */
  counts_fd = VG_(safe_fd)(counts_fd);
  for (UInt i = 0; i < geometry_count; i++) {
    struct geometry *geometry = &geometries[i];
    geometry->lines = VG_(calloc)("onepass.stacks", (SizeT)geometry->sets * geometry->depth, sizeof(UWord));
  }
}

static void describe(void) {
  VG_(details_name)("onepass");
  VG_(details_version)(NULL);
  VG_(details_description)("misses of a cache with every number of ways");
  VG_(details_copyright_author)("Part of fsched, GPL version 2 or later.");
  VG_(details_bug_reports_to)("the project fsched");
  VG_(details_avg_translation_sizeB)(500);
  VG_(basic_tool_funcs)(begin, instrument, finish);
  VG_(needs_command_line_options)(read_option, print_usage, print_debug_usage);
  VG_(needs_syscall_wrapper)(before_call, after_call);
  VG_(atfork)(NULL, NULL, begin_child);
}

VG_DETERMINE_INTERFACE_VERSION(describe)
