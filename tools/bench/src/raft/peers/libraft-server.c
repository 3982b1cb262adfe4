/*
 * A server of `bench raft` on libraft: server <id> <folder> <port for clients> <three addresses of members>.
 *
 * A put is its length in 4 bytes, the length of its key in one, the key and the value. All puts of one read are one
 * entry of the log. Its answer is their number in 4 bytes, and a byte that is 0 when they are committed.
 */
#include <raft.h>
#include <raft/uv.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

enum { slots = 1 << 16, slot_bytes = 512, read_bytes = 1 << 20 };

static struct raft raft;
/* The state: each put replaces what is in the slot of its key. */
static char values[slots][slot_bytes];

struct client { uv_tcp_t socket; size_t filled; char bytes[read_bytes]; };
struct batch { struct raft_apply apply; uv_write_t write; struct client *client; char answer[5]; };

static uint32_t length_at(const char *bytes) {
  uint32_t length;
  memcpy(&length, bytes, 4);
  return length;
}

static int apply(struct raft_fsm *fsm, const struct raft_buffer *entry, void **result) {
  const char *put = entry->base, *end = put + entry->len;
  for (uint32_t length; put + 4 <= end && (length = length_at(put)) > 0; put += 4 + length) {
    uint32_t hash = 0;
    for (int at = 0; at < put[4]; at++) hash = hash * 31 + put[5 + at];
    memcpy(values[hash % slots], put + 4, length < slot_bytes ? length : slot_bytes);
  }
  *result = NULL;
  return 0;
}

static void written(uv_write_t *write, int status) { free(write->data); }

static void answer(struct raft_apply *request, int status, void *result) {
  struct batch *batch = request->data;
  uv_buf_t bytes = uv_buf_init(batch->answer, sizeof batch->answer);
  batch->answer[4] = status != 0;
  batch->write.data = batch;
  uv_write(&batch->write, (uv_stream_t *)&batch->client->socket, &bytes, 1, written);
}

static void room(uv_handle_t *socket, size_t wanted, uv_buf_t *bytes) {
  struct client *client = socket->data;
  *bytes = uv_buf_init(client->bytes + client->filled, read_bytes - client->filled);
}

static void received(uv_stream_t *socket, ssize_t count, const uv_buf_t *bytes) {
  struct client *client = socket->data;
  if (count < 0) return (void)uv_read_stop(socket);
  client->filled += count;
  size_t used = 0;
  uint32_t puts = 0;
  for (; used + 4 <= client->filled && used + 4 + length_at(client->bytes + used) <= client->filled; puts++)
    used += 4 + length_at(client->bytes + used);
  if (puts == 0) return;
  /* The length of an entry is a multiple of 8. */
  struct raft_buffer entry = { raft_calloc(1, (used + 7) & ~7), (used + 7) & ~7 };
  memcpy(entry.base, client->bytes, used);
  memmove(client->bytes, client->bytes + used, client->filled -= used);
  struct batch *batch = calloc(1, sizeof *batch);
  batch->apply.data = batch;
  batch->client = client;
  memcpy(batch->answer, &puts, 4);
  int status = raft_apply(&raft, &batch->apply, &entry, 1, answer);
  if (status != 0) answer(&batch->apply, status, NULL);
}

static void connected(uv_stream_t *server, int status) {
  struct client *client = calloc(1, sizeof *client);
  uv_tcp_init(server->loop, &client->socket);
  client->socket.data = client;
  if (uv_accept(server, (uv_stream_t *)&client->socket) != 0) return;
  uv_tcp_nodelay(&client->socket, 1);
  uv_read_start((uv_stream_t *)&client->socket, room, received);
}

int main(int count, char **arguments) {
  static struct raft_uv_transport transport;
  static struct raft_io io;
  static struct raft_fsm fsm = { .version = 1, .apply = apply };
  static uv_tcp_t server;
  struct raft_configuration members;
  struct sockaddr_in address;
  uv_loop_t *loop = uv_default_loop();
  int id = atoi(arguments[1]);
  raft_configuration_init(&members);
  for (int member = 1; member <= 3; member++) raft_configuration_add(&members, member, arguments[3 + member], RAFT_VOTER);
  if (raft_uv_tcp_init(&transport, loop) || raft_uv_init(&io, loop, arguments[2], &transport) ||
      raft_init(&raft, &io, &fsm, id, arguments[3 + id]) || raft_bootstrap(&raft, &members))
    return 1;
  /* It takes no snapshots, which is to its advantage. */
  raft_set_snapshot_threshold(&raft, UINT32_MAX);
  uv_ip4_addr("127.0.0.1", atoi(arguments[3]), &address);
  if (raft_start(&raft) || uv_tcp_init(loop, &server) || uv_tcp_bind(&server, (struct sockaddr *)&address, 0) ||
      uv_listen((uv_stream_t *)&server, 16, connected))
    return 1;
  return uv_run(loop, UV_RUN_DEFAULT);
}
