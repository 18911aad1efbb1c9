#ifndef PBIO_SENDER_1
#define PBIO_SENDER_1

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* How many bytes a writer collects for its sink. Define it alike in all files of a program. */
#ifndef PBIO_BUFFER
#define PBIO_BUFFER 256
#endif
/* How many pointers in a row are followed. It bounds the stack, and ends cycles. */
#ifndef PBIO_MAX_DEPTH
#define PBIO_MAX_DEPTH 64
#endif

#ifdef __GNUC__
#define PBIO_FUNCTION static inline __attribute__((unused))
#else
#define PBIO_FUNCTION static inline
#endif
#define PBIO_ASSERT(name, condition) typedef char name[(condition) ? 1 : -1]

/* What every function returns. */
enum {
    PBIO_OK = 0,
    PBIO_SINK_FAILED = -1, /* the output ends here: later calls fail too, until the writer is opened again */
    PBIO_BAD_RECORD = -2,  /* a negative count, 2 GB or more, or too deep: nothing of it was written */
    PBIO_WRONG_MACHINE = -3
};

/* Takes all bytes and returns 0, or fails and returns something else. */
typedef int (*pbio_sink)(void *context, const void *bytes, size_t size);

/* One file or connection, for records of any types. It needs no closing: each call leaves its buffer empty. */
struct pbio_writer {
    pbio_sink sink;
    void *context;
    int status;
    const unsigned char *described[8];
    size_t descriptions, used;
    unsigned char buffer[PBIO_BUFFER];
};

#if (!defined __STDC_HOSTED__ || __STDC_HOSTED__) && !defined PBIO_NO_STDIO
#include <stdio.h>
/* A sink whose context is a FILE *, open in binary mode. */
PBIO_FUNCTION int pbio_to_file(void *file, const void *bytes, size_t size) {
    return fwrite(bytes, 1, size, (FILE *)file) != size;
}
#endif

#ifdef PBIO_SOCKETS
#include <errno.h>
#include <sys/socket.h>
/* A sink whose context points to the int of a connected, blocking socket. */
PBIO_FUNCTION int pbio_to_socket(void *context, const void *bytes, size_t size) {
    const char *rest = (const char *)bytes;
    while (size > 0) {
#ifdef MSG_NOSIGNAL
        ptrdiff_t sent = send(*(int *)context, rest, size, MSG_NOSIGNAL);
#else
        ptrdiff_t sent = send(*(int *)context, rest, size, 0);
#endif
        if (sent < 0 && errno == EINTR) continue;
        if (sent <= 0) return 1;
        rest += sent;
        size -= (size_t)sent;
    }
    return 0;
}
#endif

/* ---- Internal, up to pbio_append. ---- */

#define PBIO_LARGEST 0x7fffff00u

enum { PBIO_BYTES, PBIO_STRUCT, PBIO_ARRAY, PBIO_STRING, PBIO_POINTER, PBIO_SIGNED_COUNT, PBIO_UNSIGNED_COUNT };

/* A value of `size` bytes. A struct has members, from `child` on by `next`, each at its `offset`. An array has `count`
   values `child`; a pointer leads to so many, times the fields of its struct from `counts` on. Node 0 is the record. */
struct pbio_node {
    uint32_t kind, offset, size, count, child, next, counts;
};

struct pbio_walk {
    struct pbio_writer *writer; /* NULL while it only measures */
    const struct pbio_node *nodes;
    uint64_t end; /* of the record so far; beyond PBIO_LARGEST for a bad one */
    int depth;
};

PBIO_FUNCTION void pbio_copy(void *to, const void *from, size_t size) {
    size_t i;
    for (i = 0; i < size; i++) ((unsigned char *)to)[i] = ((const unsigned char *)from)[i];
}

PBIO_FUNCTION int pbio_send(struct pbio_writer *writer, const void *bytes, size_t size) {
    if (size > 0 && writer->status == PBIO_OK && writer->sink(writer->context, bytes, size) != 0)
        writer->status = PBIO_SINK_FAILED;
    return writer->status;
}

PBIO_FUNCTION int pbio_flush(struct pbio_writer *writer) {
    size_t used = writer->used;
    writer->used = 0;
    return pbio_send(writer, writer->buffer, used);
}

PBIO_FUNCTION void pbio_put(struct pbio_writer *writer, const void *bytes, size_t size) {
    if (size > PBIO_BUFFER - writer->used) pbio_flush(writer);
    if (size > PBIO_BUFFER) {
        pbio_send(writer, bytes, size);
    } else {
        pbio_copy(writer->buffer + writer->used, bytes, size);
        writer->used += size;
    }
}

/* The lowest bytes of a number, the most significant first; zeros before the lowest eight. */
PBIO_FUNCTION void pbio_put_number(struct pbio_writer *writer, uint64_t number, uint64_t size) {
    while (size-- > 0) {
        if (writer->used == PBIO_BUFFER) pbio_flush(writer);
        writer->buffer[writer->used++] = (unsigned char)(size < 8 ? number >> 8 * size : 0);
    }
}

PBIO_FUNCTION uint64_t pbio_aligned(uint64_t offset) { return (offset + 7) / 8 * 8; }

/* The number of values that a pointer leads to; beyond PBIO_LARGEST if a count is negative. */
PBIO_FUNCTION uint64_t pbio_values(const struct pbio_node *nodes, const struct pbio_node *node,
                                   const unsigned char *home) {
    uint64_t values = node->count;
    uint32_t at;
    for (at = node->counts; at != 0; at = nodes[at].next) {
        union { uint8_t u8; uint16_t u16; uint32_t u32; uint64_t u64; } field;
        uint32_t size = nodes[at].size;
        uint64_t count;
        field.u64 = 0;
        pbio_copy(&field, home + nodes[at].offset, size < 8 ? size : 8);
        count = size == 1 ? field.u8 : size == 2 ? field.u16 : size == 4 ? field.u32 : field.u64;
        if (count > PBIO_LARGEST || (nodes[at].kind == PBIO_SIGNED_COUNT && count >> (8 * size - 1)))
            return PBIO_LARGEST + 1;
        values = values * count > PBIO_LARGEST ? PBIO_LARGEST + 1 : values * count;
    }
    return values;
}

PBIO_FUNCTION void pbio_images(struct pbio_writer *writer, struct pbio_walk *ahead, const struct pbio_node *node,
                               const unsigned char *at, uint64_t count, const unsigned char *home);

/* Appends or measures what values in a row point to, depth first. `home` is the struct with their counts. */
PBIO_FUNCTION void pbio_targets(struct pbio_walk *walk, const struct pbio_node *node, const unsigned char *at,
                                uint64_t count, const unsigned char *home) {
    const struct pbio_node *child = &walk->nodes[node->child];
    for (; node->kind != PBIO_BYTES && count > 0 && walk->end <= PBIO_LARGEST; count--, at += node->size) {
        const unsigned char *target = NULL;
        uint32_t member;
        if (node->kind == PBIO_STRING || node->kind == PBIO_POINTER) pbio_copy(&target, at, sizeof target);
        if (node->kind == PBIO_STRUCT) {
            for (member = node->child; member != 0; member = walk->nodes[member].next)
                pbio_targets(walk, &walk->nodes[member], at + walk->nodes[member].offset, 1, at);
        } else if (node->kind == PBIO_ARRAY) {
            pbio_targets(walk, child, at, node->count, home);
        } else if (node->kind == PBIO_STRING && target != NULL) {
            size_t size = 1;
            while (target[size - 1] != 0) size++;
            if (walk->writer != NULL) pbio_put(walk->writer, target, size);
            walk->end += size;
        } else if (node->kind == PBIO_POINTER) {
            uint64_t values = pbio_values(walk->nodes, node, home), start = pbio_aligned(walk->end);
            struct pbio_walk ahead = *walk;
            if (values > PBIO_LARGEST || (target != NULL && values > 0 && walk->depth >= PBIO_MAX_DEPTH))
                walk->end = PBIO_LARGEST + 1;
            if (target == NULL || values == 0 || walk->end > PBIO_LARGEST) continue;
            ahead.writer = NULL;
            ahead.end = start + values * child->size;
            ahead.depth++;
            if (walk->writer != NULL) {
                pbio_put_number(walk->writer, 0, start - walk->end);
                pbio_images(walk->writer, &ahead, child, target, values, home);
            }
            walk->end = start + values * child->size;
            walk->depth++;
            pbio_targets(walk, child, target, values, home);
            walk->depth--;
        }
    }
}

/* Appends values in a row, with zeros for padding, and for pointers the places that `ahead` measures. */
PBIO_FUNCTION void pbio_images(struct pbio_writer *writer, struct pbio_walk *ahead, const struct pbio_node *node,
                               const unsigned char *at, uint64_t count, const unsigned char *home) {
    if (node->kind == PBIO_BYTES) pbio_put(writer, at, (size_t)(count * node->size));
    for (; node->kind != PBIO_BYTES && count > 0; count--, at += node->size) {
        if (node->kind == PBIO_STRUCT) {
            uint32_t member, done = 0;
            for (member = node->child; member != 0; member = ahead->nodes[member].next) {
                const struct pbio_node *part = &ahead->nodes[member];
                pbio_put_number(writer, 0, part->offset - done);
                pbio_images(writer, ahead, part, at + part->offset, 1, at);
                done = part->offset + part->size;
            }
            pbio_put_number(writer, 0, node->size - done);
        } else if (node->kind == PBIO_ARRAY) {
            pbio_images(writer, ahead, &ahead->nodes[node->child], at, node->count, home);
        } else {
            uint64_t before = ahead->end;
            uintptr_t slot = (uintptr_t)(node->kind == PBIO_STRING ? before : pbio_aligned(before));
            pbio_targets(ahead, node, at, 1, home);
            if (ahead->end == before) slot = 0;
            pbio_put(writer, &slot, sizeof slot);
        }
    }
}

/* Appends format items, unless the writer remembers them. The first is the record's; its ID starts at byte 8. */
PBIO_FUNCTION int pbio_describe(struct pbio_writer *writer, const unsigned char *items, size_t size, bool is_little) {
    const uint16_t one = 1;
    size_t i;
    if ((*(const unsigned char *)&one == 1) != is_little) return PBIO_WRONG_MACHINE;
    for (i = 0; i < 8 && i < writer->descriptions; i++)
        if (writer->described[i] == items) return writer->status;
    writer->described[writer->descriptions++ % 8] = items;
    return pbio_send(writer, items, size);
}

/* Appends the item of a record. One with pointers has its length after the 12 bytes of its format's ID. */
PBIO_FUNCTION int pbio_record(struct pbio_writer *writer, const unsigned char *items, const struct pbio_node *nodes,
                              bool has_pointers, const void *record) {
    const unsigned char *at = (const unsigned char *)record;
    struct pbio_walk start, walk;
    start.writer = NULL;
    start.nodes = nodes;
    start.end = has_pointers ? pbio_aligned(nodes->size) : nodes->size;
    start.depth = 0;
    walk = start;
    pbio_targets(&walk, nodes, at, 1, at);
    if (walk.end > PBIO_LARGEST) return PBIO_BAD_RECORD;
    pbio_put_number(writer, 0x03000000, 4);
    pbio_put_number(writer, walk.end + (has_pointers ? 24 : 16), 4);
    pbio_put(writer, items + 8, 12);
    if (has_pointers) pbio_put(writer, &walk.end, 8);
    pbio_put_number(writer, 0, 4);
    walk = start;
    pbio_images(writer, &walk, nodes, at, 1, at);
    pbio_put_number(writer, 0, start.end - nodes->size);
    start.writer = writer;
    pbio_targets(&start, nodes, at, 1, at);
    return pbio_flush(writer);
}

/* Continues a file that ends with a whole record. */
PBIO_FUNCTION int pbio_append(struct pbio_writer *writer, pbio_sink sink, void *context) {
    size_t i;
    writer->sink = sink;
    writer->context = context;
    writer->descriptions = writer->used = 0;
    for (i = 0; i < 8; i++) writer->described[i] = NULL;
    return writer->status = PBIO_OK;
}

/* Starts a new file. */
PBIO_FUNCTION int pbio_open(struct pbio_writer *writer, pbio_sink sink, void *context) {
    pbio_append(writer, sink, context);
    pbio_put_number(writer, 0x4356ffa9, 4);
    return pbio_flush(writer);
}

/* Starts the thin stream of a new connection to a gateway, for one of its stones. */
PBIO_FUNCTION int pbio_open_stream(struct pbio_writer *writer, pbio_sink sink, void *context, uint32_t stone) {
    char digits[11];
    size_t first = sizeof digits - 1;
    digits[first] = 0;
    do digits[--first] = (char)('0' + stone % 10);
    while ((stone /= 10) > 0);
    pbio_open(writer, sink, context);
    pbio_put_number(writer, 0x01000000 + 6 + sizeof digits - first, 4);
    pbio_put(writer, "Stone ", 6);
    pbio_put(writer, digits + first, sizeof digits - first);
    return pbio_flush(writer);
}

#endif /* PBIO_SENDER_1 */
