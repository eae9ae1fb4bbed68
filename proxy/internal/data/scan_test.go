package data

import (
	"slices"
	"testing"
)

func TestDatabasesIgnoresOtherLines(t *testing.T) {
	const kvrocks = "# Keyspace\r\nlast_dbsize_scan_timestamp:0\r\ndb0:keys=0,expires=0,avg_ttl=0,expired=0\r\nsequence:10\r\n" +
		"used_db_size:0\r\nmax_db_size:0\r\nused_percent:0%\r\ndisk_capacity:270553174016\r\nused_disk_size:1\r\nused_disk_percent:71%\r\n"
	for info, want := range map[string][]int{
		"# Keyspace\r\n": nil,
		"# Keyspace\r\ndb0:keys=1,expires=0,avg_ttl=0\r\ndb12:keys=3,expires=0,avg_ttl=0\r\n": {0, 12},
		kvrocks: {0},
	} {
		if got := parseKeyspace(info); !slices.Equal(got, want) {
			t.Errorf("%q: got %v, want %v", info, got, want)
		}
	}
}
