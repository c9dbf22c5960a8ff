"""A campaign of faults against a small world of real servers: see docs/development/campaign.md."""
