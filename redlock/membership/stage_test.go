package membership

import (
	"bytes"
	"testing"

	"redlock-proxy/internal/stage"
)

func TestStagesConverge(t *testing.T) {
	original := Record{Stage: stage.Unified, Original: true}
	for name, tt := range map[string]struct{ one, others, want Record }{
		"an upgrade reached one master":   {Record{Stage: stage.Draining}, Record{}, Record{Stage: stage.Draining}},
		"one master missed the upgrade":   {Record{}, Record{Stage: stage.Unified}, Record{Stage: stage.Unified}},
		"bootstrap in format 4":           {original, original, original},
		"bootstrap in both formats":       {original, Record{}, Record{Stage: stage.Draining}},
		"such a bootstrap being upgraded": {original, Record{Stage: stage.Converting}, Record{Stage: stage.Converting}},
	} {
		for one := range 3 {
			views := healthy()
			for i := range views {
				r, from := reported(t, views[i].Record), tt.others
				if i == one {
					from = tt.one
				}
				r.Stage, r.Original = from.Stage, from.Original
				views[i].Record = r.at(i)
			}
			obey(t, threeMasters, views, threeMasters.Evaluate(views, nil))
			for _, v := range views {
				r := reported(t, v.Record)
				if r.Format != 4 || r.Stage != tt.want.Stage || r.Original != tt.want.Original || bytes.Contains(v.Record, []byte(`"quorum"`)) {
					t.Errorf("%s: got %s, want format 4 at stage %d", name, v.Record, tt.want.Stage)
				}
			}
		}
	}
}
