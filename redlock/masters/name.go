package masters

// Name returns the quorum's name, see [Config.Name].
func (c *Cluster) Name() string { return c.cfg.Name }
