package main

import "testing"

func TestLibrariesRegisterNoProfileRoutes(t *testing.T) {
	for name, file := range parseProduct(t) {
		for _, spec := range file.Imports {
			if spec.Path.Value == `"net/http/pprof"` && file.Name.Name != "main" {
				t.Errorf("%s imports net/http/pprof, which adds routes to every program that embeds the proxy", name)
			}
		}
	}
}
