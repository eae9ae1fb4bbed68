package masters

import (
	"time"

	"redlock-proxy/internal/admission"
	"redlock-proxy/redlock"
)

// A value that takes too long to reach a master makes the connection look silent, and fails every call
// behind it. Its retries would do the same to the next connections, until other clients' locks expire.
// After the second such failure, the master therefore gets no huge value for a while. The first may be
// a stall of the master, after which a retry succeeds.

const (
	// uploadPause lets the link deliver what the closed connection has left, and then lets holders renew.
	uploadPause = 3 * time.Second
	// uploadSuspicion is how soon a failure must follow the previous one.
	uploadSuspicion = 10 * time.Second
)

const reasonUploadPause = "values above 1 MiB are paused, because the last two did not arrive in time"

// suspectUpload notes that the connection is silent, if a huge value may be the reason.
func (w *worker) suspectUpload(now time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.window.bytes <= admission.HugeValue {
		return
	}
	if now < w.suspectUntil {
		w.uploadsResume.Store(int64(now + uploadPause))
	}
	w.suspectUntil = now + uploadSuspicion
}

// refusesUpload reports whether a call must not be sent because of the pause.
func (w *worker) refusesUpload(c *redlock.Call, now time.Duration) bool {
	return int64(now) < w.uploadsResume.Load() && sizeOfCall(c) > admission.HugeValue
}
