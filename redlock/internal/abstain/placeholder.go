package abstain

// PlaceholderID is the grant ID of a frozen copy with which a master abstains on one key: it
// may have lost any grant there. No lock has this ID. It is stored, and two Lua scripts repeat it.
const PlaceholderID = 2
