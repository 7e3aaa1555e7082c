// The command line does not destroy data by accident.
