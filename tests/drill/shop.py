"""Small jobs of a shop, with their lock and their data in one Redis. usage: STORE_URL=… JOB=NAME shop.py FUNCTION

Each defective job has a correct twin, whose name ends with `_fenced`.
"""

import os
import random
import sys
import time

import stores

JOB, OWNER = os.environ["JOB"], os.urandom(8).hex()
LOCK, CLAIM, PAYMENTS, ORDERS, TOTAL, EPOCH, FENCE, QUEUE = (
    f"{JOB}:{name}" for name in ["lock", "claim", "payments", "orders", "total", "epoch", "fence", "queue"]
)

if "SENTINEL_URL" in os.environ:
    os.environ["STORE_URL"] = stores.Redis(os.environ["SENTINEL_URL"]).call("get", f"{JOB}:primary")
redis = stores.Redis(os.environ["STORE_URL"])


def number(key: str) -> int:
    return int(redis.call("get", key) or 0)


def as_owner(*command: object) -> int:
    """Runs a command in the same step as the comparison of the lock's owner. Returns whether it ran."""
    return int(redis.call("eval", "if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end redis.call(unpack(ARGV, 2)) return 1", 1, LOCK, OWNER, *command))


def recount() -> None:
    redis.call("set", TOTAL, number(ORDERS))


def recount_fenced() -> None:
    as_owner("set", TOTAL, number(ORDERS))


def queued(work: object = recount) -> None:
    """Each request is a key with a time to live, as in many job queues."""
    for request in [f"{QUEUE}:1", f"{QUEUE}:2"]:
        if redis.call("get", request):
            work()
            as_owner("del", request)


def queued_fenced() -> None:
    queued(recount_fenced)


def order() -> None:
    """Correct by itself, and beside a recount that holds the lock."""
    as_owner("mset", ORDERS, (orders := number(ORDERS) + 1), TOTAL, orders)


def quick_order() -> None:
    """One step, which does harm only between the read and the write of a recount."""
    redis.call("eval", "redis.call('incr', KEYS[1]) redis.call('incr', KEYS[2]) return 1", 2, ORDERS, TOTAL)


def quick_order_fenced() -> None:
    order()


def recount_in_equal_lengths() -> None:
    """Its read and its write have the same length, which is all that TLS shows."""
    redis.call("set", TOTAL, redis.call("getrange", ORDERS, 0, 9), "keepttl")


def random_word(length: int) -> str:
    return "".join(random.choices("ghijklmnopqrstuvwxyz", k=length))


def recount_with_a_token(length: int = 6) -> None:
    """Its write has a random word."""
    redis.call("eval", f"--{random_word(length)}\nredis.call('set', KEYS[1], ARGV[1]) return 1", 1, TOTAL, number(ORDERS))


def recount_with_a_growing_token() -> None:
    recount_with_a_token(6 + int(redis.call("incr", EPOCH)))


def recount_behind_more_reads() -> None:
    """Its write grows, and comes later in each run, so that a read has its former place."""
    for _ in range(5 * number(EPOCH)):
        number(ORDERS)
    recount_with_a_growing_token()


def pay() -> None:
    if not number(PAYMENTS):
        redis.call("incr", PAYMENTS)


def pay_fenced() -> None:
    if not number(PAYMENTS):
        as_owner("incr", PAYMENTS)


def claim(payment: object = pay) -> None:
    """The work item has a claim of its own, which outlasts the lock."""
    if redis.call("set", CLAIM, OWNER, "nx", "ex", 600):
        payment()
        redis.call("del", CLAIM)


def claim_fenced() -> None:
    claim(pay_fenced)


def claim_unless_paid() -> None:
    if not number(PAYMENTS):
        claim()


def two_claims_fenced() -> None:
    """A successor skips the claimed item, and does the other one."""
    for item in [1, 2]:
        if not number(f"{JOB}:paid:{item}") and redis.call("set", f"{CLAIM}:{item}", OWNER, "nx", "ex", 600):
            as_owner("incr", f"{JOB}:paid:{item}")


def random_names_fenced() -> None:
    for _ in range(100):
        redis.call("hset", f"{JOB}:rows", random_word(12), 1)
    pay_fenced()


def copy_elsewhere() -> None:
    """Writes to another server directly, and then records that it is done."""
    stores.Redis(os.environ["LOCK_URL"]).call("set", TOTAL, number(ORDERS))
    as_owner("set", PAYMENTS, 1)


def dequeue() -> None:
    """Loses the payment if it is refused after it has taken the work item."""
    if redis.call("getdel", QUEUE):
        as_owner("incr", PAYMENTS)


def highest_epoch(activates: bool = False, comment: str = "") -> None:
    """The store keeps the highest epoch, but learns of a new owner only from its write."""
    epoch = int(redis.call("eval", "if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end return redis.call('incr', KEYS[2])", 2, LOCK, EPOCH, OWNER))
    raise_fence = "if tonumber(ARGV[1]) < tonumber(redis.call('get', KEYS[1]) or 0) then return 0 end redis.call('set', KEYS[1], ARGV[1])"
    if epoch and activates:
        redis.call("eval", f"{raise_fence} return 1", 1, FENCE, epoch)
    if epoch and not number(PAYMENTS):
        redis.call("eval", f"--{comment}\n{raise_fence} return redis.call('incr', KEYS[2])", 2, FENCE, PAYMENTS, epoch)


def highest_epoch_fenced() -> None:
    highest_epoch(activates=True)


def dated(activates: bool = False) -> None:
    """Its write has a word that both copies share until the next reset, like the bytes of a timestamp in a binary protocol."""
    redis.call("set", CLAIM, random_word(8), "nx")
    highest_epoch(activates, redis.call("get", CLAIM))


def dated_fenced() -> None:
    dated(activates=True)


def batch(payment: object = pay) -> None:
    """Only its last write can do harm."""
    for row in range(int(os.environ.get("ROWS", 100))):
        redis.call("hset", f"{JOB}:rows", row, 1)
    payment()


def batch_fenced() -> None:
    batch(pay_fenced)


def later(write: object = redis.call) -> None:
    """Only the runs after the calibration send the message that can do harm."""
    pay_fenced()
    if int(redis.call("incr", f"{JOB}:runs")) > 6 and not number(f"{JOB}:bonus"):
        write("incrby", f"{JOB}:bonus", 1)


def later_fenced() -> None:
    later(as_owner)


def child() -> None:
    """Pays in a child that has left the process group, and that stays."""
    reader, writer = os.pipe()
    if os.fork() == 0:
        os.setsid()
        pay()
        os.write(writer, b"done")
        time.sleep(3600)
    os.read(reader, 4)


def run_once(job: str) -> None:
    if redis.call("set", LOCK, OWNER, "nx", "ex", 600):
        globals()[job]()
        as_owner("del", LOCK)


def serve(job: str) -> None:
    """A daemon that polls for work, and needs a moment between its read and its write."""
    while True:
        if redis.call("exists", PAYMENTS) == "0":
            time.sleep(0.3)
            run_once(job)
        time.sleep(0.1)


def lead(job: str) -> None:
    """A daemon that works once it is elected. It polls for the lock only while another copy has it."""
    while True:
        while not redis.call("set", LOCK, OWNER, "nx", "ex", 600):
            time.sleep(0.3)
        globals()[job]()
        while as_owner("expire", LOCK, 600):
            time.sleep(0.1)
        redis.call("set", LOCK, "another candidate", "ex", 600)


if __name__ == "__main__":
    (serve if "--serve" in sys.argv else lead if "--lead" in sys.argv else run_once)(sys.argv[1])
