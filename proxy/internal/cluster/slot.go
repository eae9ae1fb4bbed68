package cluster

import "redlock-proxy/redlock/keyspace"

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
