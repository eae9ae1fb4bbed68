package membership

import "redlock-proxy/internal/stage"

// storedRecord is a record's JSON. Format 4 renames the field "quorum" to "name", because
// release 9b7504e ignores the format number but stays away from other quorums.
type storedRecord struct {
	Record
	Name string `json:"name,omitempty"`
}

// mergeStage takes over the later stage. Proxies that bootstrap at the same time may choose
// different formats. Commands may then have begun under format 3, so an upgrade follows.
func (r *Record) mergeStage(b *Record) {
	switch {
	case r.Original == b.Original:
		r.Stage = max(r.Stage, b.Stage)
	case r.Original:
		r.Stage, r.Original = max(stage.Draining, b.Stage), false
	default:
		r.Stage = max(stage.Draining, r.Stage)
	}
}
