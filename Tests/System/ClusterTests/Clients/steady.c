// hiredis, which knows no clusters, while members change: steady PORT...
#include <hiredis/hiredis.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

// Whether the node has answered all of it.
static int make_round(redisContext *client, int turn) {
    for (int index = 0; index < 30; index++) {
        redisReply *set = redisCommand(client, "SET c:%d %d", index, turn);
        redisReply *get = redisCommand(client, "GET c:%d", index);
        int is_answered =
            set && get && set->type != REDIS_REPLY_ERROR && get->type != REDIS_REPLY_ERROR;
        if (is_answered && (!get->str || atoi(get->str) != turn)) exit(1);
        freeReplyObject(set);
        freeReplyObject(get);
        if (!is_answered) return 0;
    }
    return 1;
}

int main(int count, char **words) {
    signal(SIGPIPE, SIG_IGN);
    setlinebuf(stdout);
    const struct timeval patience = {2, 0};
    // Any node takes any key: after an error, the next one.
    for (int node = 0, turn = 0;; node++) {
        int port = atoi(words[1 + node % (count - 1)]);
        redisContext *client = redisConnectWithTimeout("127.0.0.1", port, patience);
        if (!client->err) redisSetTimeout(client, patience);
        while (usleep(200000) == 0 && !client->err && make_round(client, turn++)) puts("round");
        redisFree(client);
    }
}
