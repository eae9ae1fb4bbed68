# A fencing number keeps a client out that was paused and has lost its lock: the
# database refuses whoever comes with a smaller one than it has seen.
import os, sqlite3, time, uuid
import redis

locks = redis.Redis.from_url(os.environ.get("REDIS_URL", "redis://127.0.0.1:6380"))
db = sqlite3.connect(":memory:")
db.execute("CREATE TABLE report (text TEXT, fence INTEGER)")
db.execute("INSERT INTO report VALUES ('', 0)")

def lock(milliseconds):
    return locks.execute_command("REDLOCK", "LOCK", "report", str(uuid.uuid4()), milliseconds)

def write(text, fence):
    changed = db.execute("UPDATE report SET text = ?, fence = ? WHERE fence <= ?", (text, fence, fence))
    return changed.rowcount == 1

paused = lock(2000)
assert paused and lock(2000) is None  # it is held
time.sleep(2.5)                       # the first client is paused for longer than its lock lives
second = lock(5000)
assert second > paused
assert write("by the second", second)
assert not write("by the first, too late", paused)
assert write("once more by the second", second)
print("fencing: python")
