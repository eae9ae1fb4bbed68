package cluster

import "redlock-proxy/resp/keyspace"

const slots = 16384

// crcTable is that of CRC-16/XMODEM, which the Redis Cluster specification prescribes.
var crcTable = func() (table [256]uint16) {
	for i := range table {
		crc := uint16(i) << 8
		for range 8 {
			crc = crc<<1 ^ (crc>>15)*0x1021
		}
		table[i] = crc
	}
	return table
}()

// Slot returns the hash slot of a key.
func Slot(key []byte) int {
	var crc uint16
	for _, b := range keyspace.Group(key) {
		crc = crc<<8 ^ crcTable[byte(crc>>8)^b]
	}
	return int(crc % slots)
}

// Range is the slots from start up to, but not including, end. The zero value is empty.
type Range struct{ start, end int }

// Whole reports whether the range has every slot.
func (r Range) Whole() bool { return r.end-r.start == slots }

// Has reports whether a key belongs to the range.
func (r Range) Has(key []byte) bool {
	slot := Slot(key)
	return r.start <= slot && slot < r.end
}

// Share returns the range's part of n keys whose names are unknown. The parts of all ranges
// of a map add up to n.
func (r Range) Share(n int64) int64 { return n*int64(r.end)/slots - n*int64(r.start)/slots }
