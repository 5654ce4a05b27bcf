package member

// Settings returns the settings that were given or differ from their defaults, by flag name. The values include secrets.
func (m *Member) Settings() map[string]string { return m.cfg.Changed() }
