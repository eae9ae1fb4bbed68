package main

import (
	"net/http"
	"net/http/pprof"
	"runtime"
)

// setUpProfiles returns the handler for --pprof, or nil if that is off. It omits cmdline, because
// os.Args can contain passwords.
//
// Importing net/http/pprof adds its routes to [http.DefaultServeMux]. This program never serves that
// mux, but one that embeds the proxy may, so no other package may have the import.
func setUpProfiles(enabled bool) http.Handler {
	if !enabled {
		runtime.MemProfileRate = 0 // the import has turned on the sampling of allocations
		return nil
	}
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	return mux
}
