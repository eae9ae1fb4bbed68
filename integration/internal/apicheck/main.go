// Apicheck compares a module's exported Go API with that of its releases.
//
//	apicheck LISTS MODULE RELEASE...
//
// All arguments are directories, and the last release is the latest. An API is a set of
// features, such as a function with its signature or one field with its type. It includes the
// members of every type that a caller can reach, even if that type is unexported or internal.
//
// LISTS/api-RELEASE.txt has the features of a release that are gone, and LISTS/api-added.txt
// those that the latest release lacks. Each list must be exact, and a missing one is empty.
// A line stands for one feature, so it never exempts a type's members or a second change.
package main

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

func main() {
	if len(os.Args) < 4 {
		fmt.Fprintln(os.Stderr, "usage: apicheck LISTS MODULE RELEASE...")
		os.Exit(2)
	}
	if err := check(os.Args[1], os.Args[2], os.Args[3:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func check(lists, dir string, releases []string) error {
	current, err := load(dir)
	if err != nil {
		return err
	}
	var problems []error
	for i, release := range releases {
		released, err := load(release)
		if err != nil {
			return err
		}
		before := describe(released, nil)
		after := describe(current, before.typeNames())
		name := filepath.Base(release)
		problems = append(problems, checkList(filepath.Join(lists, "api-"+name+".txt"), before.features.without(after.features),
			"removed or changed since release "+name+"; restore these"))
		if i == len(releases)-1 {
			problems = append(problems, checkList(filepath.Join(lists, "api-added.txt"), after.features.without(before.features),
				"unlisted additions, which a release makes permanent; unexport or list these"))
		}
	}
	return errors.Join(problems...)
}

// checkList returns an error unless the file has exactly the given lines, apart from comments.
func checkList(file string, found set, advice string) error {
	text, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	listed := set{}
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			listed[line] = true
		}
	}
	return errors.Join(found.without(listed).report(file+": "+advice), listed.without(found).report(file+": stale lines; delete these"))
}

type set map[string]bool

func (s set) without(other set) set {
	rest := set{}
	for line := range s {
		if !other[line] {
			rest[line] = true
		}
	}
	return rest
}

// report returns an error that lists the set, or nil if it is empty.
func (s set) report(heading string) error {
	if len(s) == 0 {
		return nil
	}
	return fmt.Errorf("%s:\n\t%s", heading, strings.Join(slices.Sorted(maps.Keys(s)), "\n\t"))
}
