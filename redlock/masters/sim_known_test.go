package masters

// knownSeeds returns the seeds that have failed in the past. They run with their test whatever
// seeds it is given. A change to the engine's timing gives a seed another schedule, so a fix also
// needs a scene.
func knownSeeds(test string) []uint64 {
	if *simOlder {
		return regressionSeeds[test]
	}
	return defaultRegressionSeeds[test]
}

// defaultRegressionSeeds select their schedules without -sim.older. New seeds belong here.
var defaultRegressionSeeds = map[string][]uint64{
	"TestSimulatedHangDuringAChange/remove,_of_five": {59, 125},

	"TestSimulation": {901816, 100501462},
	"TestConcurrentDeletesAnswerOneOncePerProxy":  {101300006},
	"TestSimulationOfChanges":                     {99700023},
	"TestSimulationOfDistantProxies/registers":    {100200054, 193779192},
	"TestSimulationOfKeyspace/lock/delays":        {194304621},
	"TestSimulationOfRacesAtARemoval":             {34, 155},
	"TestSimulationOfRegisters":                   {95170480, 99600570, 100100160, 100300850},
	"TestSimulationOfSharedTokens/short":          {99200068},
	"TestSimulationOfSlowKeyspace/pair/disks":     {63000085, 78788359, 78788838, 100200004, 100600016},
	"TestSimulationOfSlowKeyspace/transfer/disks": {7088, 230000045},
	"TestSimulationOfSlowness/pairs/disks":        {100100030},
	"TestSimulationOfSlowness/pairs/jitter":       {97100025},

	"TestSimulationOfOverlappingRestarts/with_faults": {97300034},
	"TestSimulationOfOKToStopAfterFaults":             {152977379},
}

// regressionSeeds select their schedules only with -sim.older, and with the register workload
// that they failed with (simConfig.bareUsers).
var regressionSeeds = map[string][]uint64{
	"TestSimulation":            {654, 3266, 4679, 14955, 212289, 223101, 591464, 79000277, 79101236, 92002419, 230001737},
	"TestSimulationOfChanges":   {229000741, 229000899},
	"TestSimulationOfFencing":   {79100133, 145485795},
	"TestSimulationOfHorizons":  {9, 478, 1945},
	"TestSimulationOfRegisters": {876, 770328, 770371, 76000487, 76000607, 79200156, 79200206, 79200722, 79300766, 85000526, 227079734, 230002818, 230004184, 230004761},
	"TestSimulationOfStalls":    {86},

	"TestSimulationOfDistantProxies/registers":      {230000401, 230000344},
	"TestSimulationOfSeveralKeys":                   {87, 79100449, 240000919},
	"TestSimulationOfKeyspace/pair/delays":          {79100013},
	"TestSimulationOfLooseLocks/transaction":        {240002230},
	"TestSimulationOfTwoMasters":                    {79300032, 230000096},
	"TestSimulationOfKeyspace/transfer/master_down": {828},
	"TestSimulationOfSlowness/strings/disks":        {79200041, 79400073},
	"TestSimulationOfSlowness/pairs/jitter":         {79200048},
	"TestSimulationOfSlowness/pairs/disks":          {63000111},

	"TestSimulationOfSlowness/pairs/stalls": {770002},

	"TestSimulationOfClocks/two_of_three_do_at_once_by_1h0m0s/format_3": {145485164},
}
