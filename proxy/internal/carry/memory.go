package carry

import (
	"fmt"
	"strconv"
	"strings"
)

// workingMemory is what marks, scripts and connections take on the backend.
const workingMemory = 4 << 20

// checkMemory says if the backend lacks room for the work and some arriving bytes. It would then
// reject steps, or evict held locks and receipts. A cache that is always full evicts locks anyway,
// so leaving one is only a risk.
func (k *Check) checkMemory(arriving int64) error {
	info, err := k.t.askBackend("INFO", "memory")
	if err != nil {
		return err
	}
	fields := parseFields(info.Text, ":")
	limit, _ := strconv.ParseInt(fields["maxmemory"], 10, 64)
	used, _ := strconv.ParseInt(fields["used_memory"], 10, 64)
	lacking := used + workingMemory + 2*arriving - limit // allocators round sizes up
	if limit == 0 || lacking <= 0 {
		return nil
	}
	err = fmt.Errorf("the data backend is nearly full, and could evict or reject locks. Raise its maxmemory, or free memory, by %d MiB", lacking>>20+1)
	if !k.t.toMasters || fields["maxmemory_policy"] == "noeviction" {
		return err
	}
	k.risk = err.Error() + "; or append FORCE"
	return nil
}

// parseFields reads the pairs of a reply to INFO, or of a line of CLIENT LIST.
func parseFields(text, separator string) map[string]string {
	fields := map[string]string{}
	for field := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(field, separator)
		fields[name] = value
	}
	return fields
}
