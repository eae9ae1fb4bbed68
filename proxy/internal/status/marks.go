package status

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
)

// marker stands for values without showing them: whoever sees a token can
// release its lock. Equal values have equal masks as long as the
// process runs; a mask does not tell what the value is.
type marker []byte

func newMarker() marker { return marker(rand.Text()) }

// mask is what people are shown of a value's [grants.Hash]: eight hexadecimal digits. It is a
// keyed hash, so that nobody can try tokens against it.
func (m marker) mask(mark uint64) string {
	h := hmac.New(sha256.New, m)
	h.Write(binary.BigEndian.AppendUint64(nil, mark))
	return hex.EncodeToString(h.Sum(nil)[:4])
}
