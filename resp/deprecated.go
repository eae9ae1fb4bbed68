package resp

import (
	"redlock-proxy/resp/catalog"
)

// This file keeps the names of release 9b7504e. CHANGELOG.md lists those that
// could not be kept.

// CommandInfo describes a command.
//
// Deprecated: Use [catalog.Command].
type CommandInfo = catalog.Command

// Catalog lists the supported commands.
//
// Deprecated: Use [catalog.All].
func Catalog() []CommandInfo { return catalog.All() }

// Subcommands lists the subcommands of a command.
//
// Deprecated: Use [catalog.Subcommands].
func Subcommands(command string) []CommandInfo { return catalog.Subcommands(command) }

// LookupCommand finds a command by name.
//
// Deprecated: Use [catalog.Lookup].
func LookupCommand(name string) (CommandInfo, bool) { return catalog.Lookup(name) }

// ArityError returns the error for a wrong number of arguments, or "".
//
// Deprecated: Use [catalog.ArityError].
func ArityError(args [][]byte) string { return catalog.ArityError(args) }

// DefaultLimits returns the default limits.
//
// Deprecated: Use [Limits.OrDefault].
func DefaultLimits() Limits { return Limits{}.OrDefault() }
